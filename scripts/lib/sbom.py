"""Writes a software bill of materials (SBOM) in CycloneDX format, for vulnerability scanners."""

import base64
import json
import re
import tomllib
import uuid
from urllib.parse import quote

from harness.cluster import ROOT, check, output
from lib import console


def crates(target):
    """Returns (name, version, license) of each crate that is linked into the programs."""
    lines = output(
        "cargo",
        "tree",
        "--locked",
        "--package",
        "quorlited",
        "--package",
        "quorlite",
        "--target",
        target,
        "--edges",
        "normal,no-proc-macro",
        "--prefix",
        "none",
        "--no-dedupe",
        "--format",
        "{p}|{l}",
    ).splitlines()
    found = set()
    for line in filter(None, lines):
        package, license = line.split("|")
        name, version = package.split()[:2]
        found.add((name, version.removeprefix("v"), license))
    # sqlite-vec is a build dependency, but `patched-sqlite` compiles its C source into the server.
    found.update((name, version, "MIT OR Apache-2.0") for name, version in checksums() if name == "sqlite-vec")
    return sorted(found)


def checksums():
    """Returns the registry checksum of each crate. Workspace crates have none."""
    with open(ROOT / "Cargo.lock", "rb") as lock:
        packages = tomllib.load(lock)["package"]
    return {(package["name"], package["version"]): package["checksum"] for package in packages if "checksum" in package}


def describe_library(registry, name, version):
    purl = f"pkg:{registry}/{quote(name)}@{quote(version)}"
    return {"type": "library", "name": name, "version": version, "purl": purl}


def describe_crates(target):
    """Returns the components from crates.io. Quorlite's own crates are part of the application. If they were listed, a
    scanner would mistake them for unrelated crates of the same names, such as `store`.
    """
    known = checksums()
    components = []
    for name, version, license in crates(target):
        if (name, version) not in known:
            continue
        component = describe_library("cargo", name, version)
        component["hashes"] = [{"alg": "SHA-256", "content": known[name, version]}]
        if license:
            component["licenses"] = [{"expression": re.sub(" */ *", " OR ", license)}]
        components.append(component)
    check(components, "cargo tree listed no crates")
    return components


def describe_console_package(package):
    algorithm, digest = package.integrity.split("-", 1)
    return describe_library("npm", package.name, package.version) | {
        "description": "in the web console",
        "hashes": [{"alg": algorithm.replace("sha", "SHA-"), "content": base64.b64decode(digest).hex()}],
        "licenses": [{"expression": package.license}],
    }


def write(release, system, out):
    """Writes the SBOM with the crates, the console's packages, SQLite and the image's packages. Returns its path."""
    components = [
        *describe_crates(release.architecture.rust_target),
        *map(describe_console_package, console.list_packages()),
    ]
    version_text = release.run_program("quorlited", "-version").decode()
    sqlite = next(word.removeprefix("sqlite") for word in version_text.split() if word.startswith("sqlite"))
    cpe = f"cpe:2.3:a:sqlite:sqlite:{sqlite}:*:*:*:*:*:*:*"
    components.append(describe_library("generic", "sqlite", sqlite) | {"cpe": cpe})
    for package in system:
        component = describe_library("deb/debian", package.name, package.version)
        component["purl"] += f"?arch={release.architecture.debian}"
        components.append(component | {"description": "in the container image"})
    application = {"type": "application", "name": "quorlite", "version": release.version}
    text = json.dumps(
        {
            "bomFormat": "CycloneDX",
            "specVersion": "1.5",
            "version": 1,
            "serialNumber": f"urn:uuid:{uuid.uuid5(uuid.NAMESPACE_URL, json.dumps(components))}",
            "metadata": {"component": application},
            "components": components,
        },
        indent=1,
    )
    path = out / f"quorlite-{release.version}-{release.architecture.name}.cdx.json"
    path.write_text(text + "\n")
    return path
