"""Builds the JDBC driver and its test programs with Maven."""

import functools
import os
import subprocess

from harness.cluster import ROOT
from harness.tools import install_debian_packages

DRIVER = ROOT / "clients" / "java"
# No JVM runs long enough to benefit from the optimizing compiler.
JVM_OPTIONS = ("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC")


def run_maven(*arguments, **variables):
    """Runs Maven in the driver's directory, with further environment variables."""
    install_debian_packages({"javac": "default-jdk-headless", "mvn": "maven"})
    environment = {**os.environ, "JDK_JAVA_OPTIONS": " ".join(JVM_OPTIONS), **variables}
    command = ["mvn", "--batch-mode", "--no-transfer-progress", *arguments]
    subprocess.run(command, check=True, cwd=DRIVER, env=environment)


@functools.cache
def build_class_path():
    """Compiles the driver and its tests, and returns their class path."""
    target = DRIVER / "target"
    libraries = target / "class-path"
    run_maven(
        "--quiet", "-Pintegration", "test-compile", "dependency:build-classpath", f"-Dmdep.outputFile={libraries}"
    )
    return f"{target}/classes:{target}/test-classes:{libraries.read_text()}"


def build_program(name):
    """Returns the command that runs a class in the package `quorlite.tests.programs`."""
    return ["java", *JVM_OPTIONS, "-cp", build_class_path(), f"quorlite.tests.programs.{name}"]
