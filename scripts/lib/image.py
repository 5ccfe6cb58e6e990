"""Builds a container image archive without Docker and without pulling a base image.

```text
  quorlite-VERSION-image-ARCH.tar
   ├─ manifest.json     lists the other files
   ├─ HASH.json         the image configuration
   └─ HASH.tar.gz       two layers: files from Debian, and Quorlite
```

This is the `docker save` format, which podman, containerd and skopeo also read. The OCI format cannot store a health
check.
"""

import dataclasses
import gzip
import hashlib
import io
import json
import pathlib
import tarfile
import time
from urllib.parse import quote

from harness.cluster import ROOT, check, output

# The server's runtime dependencies, and a shell for the entry point and for debugging.
PACKAGES = ("libc6", "libgcc-s1", "ca-certificates", "tzdata", "busybox")
LIBRARIES = (
    "ld-linux-x86-64.so.2",
    "ld-linux-aarch64.so.1",
    "ld-linux-armhf.so.3",
    "libc.so.6",
    "libm.so.6",
    "libgcc_s.so.1",
    "libresolv.so.2",
    # glibc 2.34 merged these libraries into libc, but programs for older versions still load them.
    "libdl.so.2",
    "libpthread.so.0",
    "librt.so.1",
    "libutil.so.1",
)
COMMANDS = """awk base64 cat chmod chown clear cp cut date dd df diff dirname du echo env expr false find free grep gunzip gzip head
hexdump hostname id ip kill less ln ls mkdir mktemp more mv nc netstat nslookup pgrep pidof ping printf ps pwd rm rmdir sed sh sleep
sort stat sync tail tar tee test time timeout top touch tr true tty uname uniq vi watch wc wget which whoami xargs""".split()

# The user ID, volume path and program names match rqlite's image, because existing scripts depend on them.
USER = 1000
VOLUME = "/rqlite/file"
DATA = f"{VOLUME[1:]}/data"
ALIASES = {"rqlited": "quorlited", "rqlite": "quorlite", "rqbench": "quorlite"}

ETC = {
    "passwd": f"root:x:0:0:root:/root:/bin/sh\nquorlite:x:{USER}:{USER}::/tmp:/bin/sh\nrqlite:x:{USER}:{USER}::/tmp:/bin/sh\n",
    "group": f"root:x:0:\nquorlite:x:{USER}:\nrqlite:x:{USER}:\n",
    "nsswitch.conf": "passwd: files\ngroup: files\nhosts: files dns\n",
}

SOURCES_INTRODUCTION = """\
This image contains unmodified files from the Debian packages that are listed below,
including BusyBox (GPL-2.0) and glibc (LGPL-2.1). The notices of each package are in
/usr/share/doc/PACKAGE/copyright, and the license texts in /usr/share/common-licenses.

Each package's complete source code, with Debian's patches and build scripts, is
available at the address below its name.
"""


@dataclasses.dataclass(frozen=True)
class DebianPackage:
    """A binary package, and the source package that it was built from."""

    name: str
    version: str
    source: str
    source_version: str


class Layer:
    """Builds a reproducible tar archive for one layer."""

    def __init__(self, seconds):
        self.seconds = seconds
        self.bytes = io.BytesIO()
        self.tar = tarfile.open(fileobj=self.bytes, mode="w", format=tarfile.PAX_FORMAT)

    def add(self, path, content=b"", mode=0o644, kind=tarfile.REGTYPE, target="", owner=0):
        entry = tarfile.TarInfo(path)
        entry.type, entry.mode, entry.linkname, entry.size = kind, mode, target, len(content)
        entry.mtime, entry.uid, entry.gid = self.seconds, owner, owner
        self.tar.addfile(entry, io.BytesIO(content))

    def add_directory(self, path, mode=0o755, owner=0):
        self.add(path, mode=mode, kind=tarfile.DIRTYPE, owner=owner)

    def add_link(self, path, target):
        self.add(path, mode=0o777, kind=tarfile.SYMTYPE, target=target)

    def finish(self):
        """Returns the compressed archive and the digest of the uncompressed archive."""
        self.tar.close()
        plain = self.bytes.getvalue()
        return gzip.compress(plain, mtime=0), digest(plain)


def digest(content):
    return hashlib.sha256(content).hexdigest()


def unpack(release, directory):
    """Downloads and extracts the latest Debian packages. Returns those in `PACKAGES`."""
    (directory / "lists/partial").mkdir(parents=True)
    # Use private package lists, because the host's lists may be stale or for another architecture.
    settings = {
        "Dir::State::lists": directory / "lists",
        "APT::Architecture": release.architecture.debian,
        "APT::Architectures": release.architecture.debian,
        "APT::Sandbox::User": "root",
        "Dir::Cache::pkgcache": "",
        "Dir::Cache::srcpkgcache": "",
    }
    apt = ["apt-get", *(f"--option={name}={value}" for name, value in settings.items())]
    output(*apt, "update")

    def extract(name):
        output(*apt, "download", name, cwd=directory)
        (package,) = directory.glob(f"{name}_*.deb")
        output("dpkg-deb", "--extract", package, directory / "root")
        fields = "${Package} ${Version} ${source:Package} ${source:Version}"
        return DebianPackage(*output("dpkg-deb", "--show", f"--showformat={fields}", package).split())

    found = [extract(name) for name in PACKAGES]
    # A package can link to the notices of another, e.g. libgcc-s1 to gcc-12-base.
    for link in [path for path in (directory / "root/usr/share/doc").iterdir() if path.is_symlink()]:
        extract(link.readlink().name)
    # Debian's copyright files refer to the license texts in this package.
    extract("base-files")
    return found


def add_debian_notices(layer, root, packages):
    """Adds the notices of `packages`, and the addresses of their sources. /usr links to /, so /share is /usr/share."""
    for directory in ("share", "share/doc", "share/common-licenses"):
        layer.add_directory(directory)
    for path in sorted((root / "usr/share/common-licenses").iterdir()):
        layer.add(f"share/common-licenses/{path.name}", path.read_bytes())
    sources = SOURCES_INTRODUCTION
    for package in packages:
        directory = f"share/doc/{package.name}"
        layer.add_directory(directory)
        layer.add(f"{directory}/copyright", (root / "usr" / directory / "copyright").read_bytes())
        url = f"https://snapshot.debian.org/package/{package.source}/{quote(package.source_version)}/"
        sources += f"\n{package.name} {package.version}\n  {url}\n"
    layer.add("share/doc/SOURCES", sources.encode())


def add_time_zones(layer: Layer, usr: pathlib.Path) -> None:
    """Adds the zone files, without their variants for leap seconds and without the link to /etc/localtime."""
    layer.add_directory("share/zoneinfo")
    for path in sorted((usr / "share/zoneinfo").rglob("*")):
        name = path.relative_to(usr)
        if name.parts[2] in ("posix", "right", "localtime"):
            continue
        if path.is_symlink():
            layer.add_link(str(name), str(path.readlink()))
        elif path.is_dir():
            layer.add_directory(str(name))
        else:
            layer.add(str(name), path.read_bytes())


def system_layer(release, root, packages):
    """Builds the layer with libraries, CA certificates, time zones, a shell, their notices and /etc."""
    layer = Layer(release.seconds)
    for directory in ("bin", "etc", "etc/ssl", "etc/ssl/certs", "lib", "lib64", "proc", "sys", "dev", "root"):
        layer.add_directory(directory)
    layer.add_directory("tmp", mode=0o1777)
    layer.add_link("usr", ".")
    layer.add_link("sbin", "bin")
    for path in sorted(root.rglob("*.so.*")):
        if path.name in LIBRARIES and not path.is_symlink():
            # The dynamic loader is in lib64 on x86-64 and in lib on ARM.
            directory = "lib64" if path.name == "ld-linux-x86-64.so.2" else "lib"
            layer.add(f"{directory}/{path.name}", path.read_bytes(), 0o755)
    certificates = sorted((root / "usr/share/ca-certificates").rglob("*.crt"))
    check(certificates, "Debian's ca-certificates package contains no certificates")
    layer.add("etc/ssl/certs/ca-certificates.crt", b"".join(path.read_bytes() for path in certificates))
    layer.add("bin/busybox", (root / "bin/busybox").read_bytes(), 0o755)
    for command in COMMANDS:
        layer.add_link(f"bin/{command}", "busybox")
    for name, text in ETC.items():
        layer.add(f"etc/{name}", text.encode())
    add_debian_notices(layer, root, packages)
    add_time_zones(layer, root / "usr")
    return layer.finish()


def server_layer(release):
    """Builds the layer with Quorlite's programs, their notices, and the directories for data and backups."""
    layer = Layer(release.seconds)
    for program in ("quorlited", "quorlite"):
        layer.add(f"bin/{program}", (release.bin / program).read_bytes(), 0o755)
    for alias, program in ALIASES.items():
        layer.add_link(f"bin/{alias}", program)
    for script in ("docker-entrypoint.sh", "healthcheck"):
        layer.add(f"bin/{script}", (ROOT / "deploy/image" / script).read_bytes(), 0o755)
    layer.add_directory("share/doc/quorlite")
    for name, content in release.notices.items():
        layer.add(f"share/doc/quorlite/{name}", content)
    path = pathlib.PurePath(DATA)
    for directory in reversed([path, *path.parents[:-1]]):
        layer.add_directory(str(directory), mode=0o750 if directory == path else 0o755, owner=USER)
    # A new volume inherits the owner of its mount point, which would otherwise be root.
    layer.add_directory("backups", owner=USER)
    return layer.finish()


def configuration(release, hashes):
    """Returns the image configuration."""
    variant = release.architecture.image_variant
    return {
        "created": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(release.seconds)),
        "architecture": release.architecture.goarch,
        **({"variant": variant} if variant else {}),
        "os": "linux",
        "config": {
            "User": f"{USER}:{USER}",
            "ExposedPorts": {"4001/tcp": {}, "4002/tcp": {}},
            "Env": ["PATH=/bin"],
            "Entrypoint": ["docker-entrypoint.sh"],
            "Cmd": ["run"],
            "Volumes": {VOLUME: {}},
            "WorkingDir": "/",
            "Labels": {
                "org.opencontainers.image.title": "quorlite",
                "org.opencontainers.image.version": release.version,
            },
            # In nanoseconds.
            "Healthcheck": {"Test": ["CMD", "healthcheck"], "Interval": 10**10, "Timeout": 10**10, "Retries": 3},
        },
        # docker-compose 1 reads this field to find the volumes to keep when it recreates a container.
        "container_config": {"Volumes": {VOLUME: {}}},
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashed}" for hashed in hashes]},
        "history": [{"created_by": "Debian's packages"}, {"created_by": "scripts/package"}],
    }


def build(release, scratch, out):
    """Writes the image. Returns its path, and the Debian packages in it."""
    packages = unpack(release, scratch)
    layers = [system_layer(release, scratch / "root", packages), server_layer(release)]
    config = json.dumps(configuration(release, [plain for _, plain in layers])).encode()
    files = {f"{digest(config)}.json": config} | {f"{digest(packed)}.tar.gz": packed for packed, _ in layers}
    tags = [f"quorlite:{tag}" for tag in (release.version, "latest")]
    name, *packed = files
    archive = Layer(release.seconds)
    archive.add("manifest.json", json.dumps([{"Config": name, "RepoTags": tags, "Layers": packed}]).encode())
    for name, content in files.items():
        archive.add(name, content)
    archive.tar.close()
    path = out / f"quorlite-{release.version}-image-{release.architecture.name}.tar"
    path.write_bytes(archive.bytes.getvalue())
    return path, packages
