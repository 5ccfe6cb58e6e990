"""Checks the names, license notices and software bill of materials (SBOM) of the files from scripts/package."""

import io
import json
import posixpath
import re
import subprocess
import tarfile

from harness.cluster import ROOT, check, output

NOTICES = ("THIRD-PARTY-NOTICES", "THIRD-PARTY-NOTICES-RUST.html")
# One text of each kind: a crate's NOTICE file, the license of C code in a crate, and a console package's copyright line.
NOTICE_EXAMPLES = ("Apache Arrow Object Store", "Microsoft Corporation, Daan Leijen", "Marijn Haverbeke")


def read_tar(content):
    """Returns the path and the content of each regular file in an archive."""
    with tarfile.open(fileobj=io.BytesIO(content)) as tar:
        return {posixpath.normpath(entry.name): tar.extractfile(entry).read() for entry in tar if entry.isfile()}


def read_image(path):
    archive = read_tar(path.read_bytes())
    (manifest,) = json.loads(archive["manifest.json"])
    return {name: content for layer in manifest["Layers"] for name, content in read_tar(archive[layer]).items()}


def check_names(directory, deb):
    output("sha256sum", "--check", "--strict", "SHA256SUMS", cwd=directory)
    for path in directory.iterdir():
        check(re.fullmatch(r"[\w.-]+", path.name), f"GitHub would rename {path.name}")
    version = output("dpkg-deb", "--field", deb, "Version")
    release, separator, _ = deb.name.split("_")[1].partition("-")
    output("dpkg", "--compare-versions", version, "lt" if separator else "eq", release)


def check_sbom(components):
    purls = {component["purl"].partition("@")[0] for component in components}
    for purl in ("cargo/openraft", "cargo/rustyline", "npm/preact", "npm/%40codemirror/view", "deb/debian/busybox"):
        check(f"pkg:{purl}" in purls, f"the SBOM is missing {purl}")
    for crate in (ROOT / "crates").iterdir():
        check(f"pkg:cargo/{crate.name}" not in purls, f"the SBOM lists our crate {crate.name} as a registry package")


def check_notices(artifact, files, directory, components):
    """Fails unless `directory` has Quorlite's licenses, and a license text for every crate and npm package."""
    texts = {posixpath.basename(path): content for path, content in files.items() if path.startswith(directory)}
    for name in ("LICENSE-MIT", "LICENSE-APACHE"):
        license = (ROOT / name).read_bytes()
        check(any(license in text for text in texts.values()), f"{artifact.name} is missing {name}")
    for name in NOTICES:
        check(texts.get(name), f"{artifact.name} is missing {name}")
    notices = texts[NOTICES[0]].decode()
    for example in NOTICE_EXAMPLES:
        check(example in notices, f"the notices in {artifact.name} do not mention {example}")
    headings = set(notices.splitlines())
    for component in components:
        if component["purl"].startswith(("pkg:cargo/", "pkg:npm/")):
            title = f"{component['name']} {component['version']}"
            check(title in headings, f"{artifact.name} has no license text for {title}")


def check_debian_notices(files, components):
    """Fails unless the image has the notices of its Debian packages, and the addresses of their sources."""
    names = [component["name"] for component in components if component["purl"].startswith("pkg:deb/")]
    for path in (*(f"doc/{name}/copyright" for name in names), "common-licenses/GPL-2", "common-licenses/LGPL-2.1"):
        check(files.get(f"share/{path}"), f"the image is missing /usr/share/{path}")
    for source in ("busybox", "glibc"):
        url = f"https://snapshot.debian.org/package/{source}/"
        check(url.encode() in files["share/doc/SOURCES"], f"the image does not say where to get the source of {source}")


def check_packages(directory):
    """Checks the output directory of scripts/package."""
    (deb,), (tarball,), (image,), (sbom,) = (
        directory.glob(pattern) for pattern in ("*.deb", "*.tar.gz", "*-image-*.tar", "*.cdx.json")
    )
    check_names(directory, deb)
    components = json.loads(sbom.read_text())["components"]
    check_sbom(components)
    installed = subprocess.run(["dpkg-deb", "--fsys-tarfile", deb], stdout=subprocess.PIPE, check=True).stdout
    check_notices(deb, read_tar(installed), "usr/share/doc/quorlite/", components)
    check_notices(tarball, read_tar(tarball.read_bytes()), tarball.name.removesuffix(".tar.gz"), components)
    files = read_image(image)
    check_notices(image, files, "share/doc/quorlite/", components)
    check_debian_notices(files, components)
