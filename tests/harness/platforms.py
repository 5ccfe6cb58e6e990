"""The architectures that releases support, and the toolchain that builds for them.

cargo-zigbuild uses Zig as the C compiler and the linker. Zig has the headers and the symbol lists of every glibc version
and architecture, so the programs do not depend on the build machine's glibc.
"""

import dataclasses
import os
import platform
import re
import subprocess

from harness.cluster import ROOT, check, output
from harness.tools import install_debian_packages, install_rust_target

# The oldest glibc that releases run on, which is the version in RHEL 8 and Debian 10.
GLIBC_MIN = "2.28"


@dataclasses.dataclass(frozen=True)
class Architecture:
    """A CPU architecture, with the name that each tool uses for it."""

    # The name in the file names of the archive, the image and the SBOM.
    name: str
    debian: str
    # The name in container images and in /status.
    goarch: str
    rust_target: str
    gnu_triple: str
    elf_machine: int
    image_variant: str | None = None
    qemu_cpu: str = "max"

    def is_native(self):
        return platform.machine().startswith(self.rust_target.split("-")[0])

    def install_runner(self):
        """Returns the command prefix that runs a program of this architecture, and installs qemu if necessary."""
        if self.is_native():
            return []
        qemu = f"qemu-{self.gnu_triple.split('-')[0]}-static"
        root = f"/usr/{self.gnu_triple}"
        # libgcc's package depends on glibc's.
        install_debian_packages(
            {qemu: "qemu-user-static", f"{root}/lib/libgcc_s.so.1": f"libgcc-s1-{self.debian}-cross"}
        )
        return [qemu, "-L", root, "-cpu", self.qemu_cpu]


AMD64 = Architecture("amd64", "amd64", "amd64", "x86_64-unknown-linux-gnu", "x86_64-linux-gnu", elf_machine=62)
ARM64 = Architecture("arm64", "arm64", "arm64", "aarch64-unknown-linux-gnu", "aarch64-linux-gnu", elf_machine=183)
ARMV7 = Architecture(
    "armv7",
    "armhf",
    "arm",
    "armv7-unknown-linux-gnueabihf",
    "arm-linux-gnueabihf",
    elf_machine=40,
    image_variant="v7",
    # Some ARMv7 processors have neither NEON nor integer division.
    qemu_cpu="cortex-a9,neon=off",
)
ARCHITECTURES = (AMD64, ARM64, ARMV7)


def read_architecture(program):
    machine = int.from_bytes(program.read_bytes()[18:20], "little")
    found = [architecture for architecture in ARCHITECTURES if architecture.elf_machine == machine]
    check(found, f"{program} is built for an unsupported architecture")
    return found[0]


def parse_version(text):
    return tuple(map(int, text.split(".")))


def find_required_glibc(*programs):
    """Returns the oldest glibc version that provides every symbol that the programs use, e.g. "2.28"."""
    versions = [
        version.decode() for program in programs for version in re.findall(rb"\0GLIBC_(\d+\.\d+)", program.read_bytes())
    ]
    check(versions, f"{programs[0].name} references no glibc version")
    return max(versions, key=parse_version)


def check_required_glibc(program):
    """Fails if `program` needs a glibc that is newer than `GLIBC_MIN`."""
    required = find_required_glibc(program)
    check(
        parse_version(required) <= parse_version(GLIBC_MIN),
        f"{program} needs glibc {required}, but a release must run on {GLIBC_MIN}; `objdump -T` lists the symbols",
    )


def zigbuild(rust_target, *args, env=None):
    """Runs `cargo build` with the release toolchain, which it installs if necessary. Returns Cargo's stdout."""
    install_rust_target(rust_target)
    # Unlike `install_python_group`, this also works outside the environment of the tests.
    output(ROOT / "scripts/install-test-env", "--only-group", "zig")
    # cargo-zigbuild finds Zig through the `python3` on the path.
    path = f"{ROOT / 'target/venv/bin'}{os.pathsep}{os.environ['PATH']}"
    command = ["cargo", "zigbuild", "--locked", "--target", f"{rust_target}.{GLIBC_MIN}", *args]
    built = subprocess.run(
        command, cwd=ROOT, env=os.environ | {"PATH": path} | (env or {}), stdout=subprocess.PIPE, text=True
    )
    check(built.returncode == 0, f"could not build for {rust_target}")
    return built.stdout
