"""Builds a .deb package from a staging directory that mirrors the installed layout."""

import re
import shutil

from harness.cluster import ROOT, check, output

SCRIPTS = ("postinst", "prerm", "postrm")


def libc_min(*programs):
    """Returns the oldest glibc version that provides every symbol that the programs use."""
    versions = [
        tuple(map(int, version))
        for program in programs
        for version in re.findall(rb"\0GLIBC_(\d+)\.(\d+)", program.read_bytes())
    ]
    check(versions, f"{programs[0].name} references no glibc version")
    return ".".join(map(str, max(versions)))


def build(release, root, out):
    """Packages the files in `root` and returns the path of the .deb."""
    size = sum(path.stat().st_size for path in root.rglob("*") if path.is_file())
    control = root / "DEBIAN"
    control.mkdir()
    # In Debian versions, `~` makes a release candidate sort before the release.
    version = release.version.replace("-", "~")
    (control / "control").write_text(f"""\
Package: quorlite
Version: {version}
Architecture: {release.arch}
Maintainer: The Quorlite authors <quorlite@localhost>
Installed-Size: {size // 1024}
Depends: adduser, libc6 (>= {libc_min(*(root / "usr/bin").iterdir())}), libgcc-s1
Recommends: ca-certificates
Section: database
Priority: optional
Description: distributed SQL database built on SQLite and Raft
 quorlited replicates a SQLite database across several machines and serves it
 over HTTP. It is compatible with rqlite clients. quorlite is its shell.
""")
    files = [path for path in (root / "etc").rglob("*") if path.is_file()]
    (control / "conffiles").write_text("".join(f"/{path.relative_to(root)}\n" for path in files))
    for script in SCRIPTS:
        shutil.copy(ROOT / "deploy/debian" / script, control / script)
        (control / script).chmod(0o755)
    # The file name avoids `~`, which GitHub replaces in the names of release assets.
    path = out / f"quorlite_{release.version}_{release.arch}.deb"
    output("dpkg-deb", "--build", "--root-owner-group", "-Zxz", "-z3", root, path)
    return path
