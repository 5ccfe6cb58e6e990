"""Collects the license notices that must accompany the programs.

cargo-deny lists the crates and their licenses, and npm installs the console's packages. The notices are the files that
each component ships, because a license's standard text lacks the copyright holders, the NOTICE files that the Apache
license requires, and the licenses of embedded code, such as BoringSSL in `ring`.
"""

import collections
import dataclasses
import json
import pathlib
import re
import shutil

from harness import tools
from harness.cluster import ROOT, check, output
from lib import console, sbom

OWN_LICENSES = ("LICENSE-MIT", "LICENSE-APACHE")
THIRD_PARTY = "THIRD-PARTY-NOTICES"
STANDARD_LIBRARY = "THIRD-PARTY-NOTICES-RUST.html"
NOTICE_NAME = re.compile(r"(un)?licen[cs]e|copying|copyright|notice", re.IGNORECASE)
RULE = "=" * 80

INTRODUCTION = f"""\
Third-party notices for Quorlite

quorlited and quorlite contain, or were built with, the components that are listed
below. Their license texts and notices follow the list. The notices of the Rust
standard library are in {STANDARD_LIBRARY}.

The programs also contain SQLite, which is in the public domain; see
https://sqlite.org/copyright.html. Quorlite modifies SQLite and sqlite-vec with the
patches in crates/patched-sqlite/patches in its source code.
"""


@dataclasses.dataclass
class Component:
    """A crate, an npm package or a runtime library, with the texts of its licenses and notices."""

    title: str
    license: str
    url: str
    texts: list[str]


def read_notices(directory):
    """Returns the contents of the license and notice files in `directory` and its subdirectories."""

    def is_notice(path):
        parts = path.relative_to(directory).parts
        return path.is_file() and path.suffix != ".rs" and any(NOTICE_NAME.match(part) for part in parts)

    return [path.read_text("utf-8", "replace") for path in sorted(filter(is_notice, directory.rglob("*")))]


def standard_text(crate, licenses):
    """Returns the standard text of one of `licenses`, for a crate that was published without a license file."""
    title = f"{crate['name']} {crate['version']}"
    check(
        " AND " not in (crate["license"] or "") and {"Apache-2.0", "MIT"} & set(licenses),
        f"{title} has no license file; add the text of {crate['license']} to scripts/lib/notices.py",
    )
    if "Apache-2.0" in licenses:
        return (ROOT / "LICENSE-APACHE").read_text()
    holders = ", ".join(crate["authors"]) or f"The {crate['name']} authors"
    return re.sub(r"(?m)^Copyright .*", lambda _: f"Copyright (c) {holders}", (ROOT / "LICENSE-MIT").read_text())


def list_crates(programs, target):
    """Returns the crates that `programs` need on `target`. Build dependencies count too, because macros generate code,
    and because sqlite-vec is a build dependency.
    """
    licenses = {}
    for program in programs:
        graph = ["--manifest-path", ROOT / "crates" / program / "Cargo.toml", "--target", target, "--exclude-dev"]
        listed = json.loads(output(tools.cargo_deny(), "--locked", *graph, "list", "--format=json", "--layout=crate"))
        # Each key is "NAME VERSION SOURCE".
        licenses |= {tuple(key.split()[:2]): entry["licenses"] for key, entry in listed.items()}
    # cargo-deny 0.19 omits md-5, an optional dependency of object_store, so add every crate that Cargo itself links.
    for name, version, expression in sbom.crates(target):
        licenses.setdefault((name, version), re.split(" OR | */ *", expression))
    metadata = json.loads(output("cargo", "metadata", "--locked", "--all-features", "--format-version=1"))
    crates = {(crate["name"], crate["version"]): crate for crate in metadata["packages"]}
    found = []
    for (name, version), names in sorted(licenses.items()):
        crate = crates[name, version]
        if crate["id"] in metadata["workspace_members"]:
            continue
        texts = read_notices(pathlib.Path(crate["manifest_path"]).parent) or [standard_text(crate, names)]
        url = f"https://crates.io/crates/{name}/{version}"
        found.append(Component(f"{name} {version}", crate["license"] or ", ".join(names), url, texts))
    return found


def list_console_packages(scratch):
    """Installs the console's packages in `scratch`, and returns them."""
    tools.install_debian_packages({"npm": "npm"})
    scratch.mkdir()
    for name in ("package.json", "package-lock.json"):
        shutil.copy(console.DIRECTORY / name, scratch)
    output("npm", "ci", "--omit=dev", "--ignore-scripts", "--no-audit", "--no-fund", cwd=scratch)
    found = []
    for package in console.list_packages():
        texts = read_notices(scratch / package.path)
        check(texts, f"the console's package {package.name} has no license file")
        url = f"https://www.npmjs.com/package/{package.name}/v/{package.version}"
        found.append(Component(f"{package.name} {package.version}", package.license, url, texts))
    return found


def list_zig_runtime():
    """Returns the runtime libraries that Zig links into the programs, if scripts/release has installed Zig."""
    components = []
    for zig in ROOT.glob("target/venv/lib/*/site-packages/ziglang"):
        unwind_notices = read_notices(zig / "lib/libunwind")
        components += [
            Component("Zig compiler-rt", "MIT", "https://ziglang.org", [(zig / "LICENSE").read_text()]),
            Component("LLVM libunwind", "Apache-2.0 WITH LLVM-exception", "https://llvm.org", unwind_notices),
        ]
    return components


def format_notices(components):
    """Lists the components, and then prints each distinct text once, below the components that it applies to."""
    lines = [INTRODUCTION]
    texts, users = {}, collections.defaultdict(dict)
    for component in components:
        lines.append(f"{component.title} ({component.license}): {component.url}")
        for text in component.texts:
            words = tuple(text.split())
            texts.setdefault(words, text)
            users[words][component.title] = None
    for words, text in texts.items():
        lines += ["", RULE, *users[words], RULE, "", text.strip("\n")]
    return "\n".join(lines) + "\n"


def collect(programs, target, scratch):
    """Returns the name and the content of each file with a license or a notice, including Quorlite's own licenses."""
    standard_library = pathlib.Path(output("rustc", "--print", "sysroot")) / "share/doc/rust/COPYRIGHT-library.html"
    check(standard_library.exists(), f"{standard_library} does not exist; install Rust with rustup")
    components = list_crates(programs, target) + list_console_packages(scratch) + list_zig_runtime()
    return {
        **{name: (ROOT / name).read_bytes() for name in OWN_LICENSES},
        THIRD_PARTY: format_notices(components).encode(),
        STANDARD_LIBRARY: standard_library.read_bytes(),
    }
