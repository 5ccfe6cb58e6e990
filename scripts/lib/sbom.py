"""Writes a software bill of materials (SBOM) in CycloneDX format, for vulnerability scanners."""

import json
import uuid
from urllib.parse import quote

import tomllib

from cluster import ROOT, check, output

TARGETS = {"amd64": "x86_64-unknown-linux-gnu", "arm64": "aarch64-unknown-linux-gnu"}


def crates(arch):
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
        TARGETS[arch],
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


def write(release, system, out):
    """Writes the SBOM with the crates, SQLite, and the Debian packages in the image. Returns its path."""
    known = checksums()
    components = []
    for name, version, license in crates(release.arch):
        component = {"type": "library", "name": name, "version": version, "purl": f"pkg:cargo/{name}@{version}"}
        if license:
            component["licenses"] = [{"expression": license.replace("/", " OR ")}]
        if (name, version) in known:
            component["hashes"] = [{"alg": "SHA-256", "content": known[name, version]}]
        components.append(component)
    check(components, "cargo tree listed no crates")
    version_text = release.run_program("quorlited", "-version").decode()
    sqlite = next(word.removeprefix("sqlite") for word in version_text.split() if word.startswith("sqlite"))
    components.append(
        {
            "type": "library",
            "name": "sqlite",
            "version": sqlite,
            "purl": f"pkg:generic/sqlite@{sqlite}",
            "cpe": f"cpe:2.3:a:sqlite:sqlite:{sqlite}:*:*:*:*:*:*:*",
        }
    )
    for name, version in system:
        components.append(
            {
                "type": "library",
                "name": name,
                "version": version,
                "description": "in the container image",
                "purl": f"pkg:deb/debian/{name}@{quote(version)}?arch={release.arch}",
            }
        )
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
    path = out / f"quorlite-{release.version}-{release.arch}.cdx.json"
    path.write_text(text + "\n")
    return path
