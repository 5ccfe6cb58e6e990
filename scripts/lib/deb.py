"""Builds a .deb package from a staging directory that mirrors the installed layout."""

import re
import shutil

from harness.cluster import ROOT, output
from harness.platforms import find_required_glibc

SCRIPTS = ("postinst", "prerm", "postrm")


def read_cluster_version():
    """Returns the newest supported cluster version, from which `quorlite deploy` knows that a package is too old."""
    source = (ROOT / "crates/protocol/src/version.rs").read_text()
    (number,) = re.findall(r"const NEWEST: Self = Self::V(\d+);", source)
    return number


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
Architecture: {release.architecture.debian}
Maintainer: The Quorlite authors <quorlite@localhost>
Installed-Size: {size // 1024}
Depends: adduser, libc6 (>= {find_required_glibc(*(root / "usr/bin").iterdir())}), libgcc-s1 | libgcc1
Recommends: ca-certificates, tzdata
Section: database
Priority: optional
Quorlite-Cluster-Version: {read_cluster_version()}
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
    path = out / f"quorlite_{release.version}_{release.architecture.debian}.deb"
    output("dpkg-deb", "--build", "--root-owner-group", "-Zxz", "-z3", root, path)
    return path
