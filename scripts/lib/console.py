"""Lists the npm packages that are bundled into the web console, and thus into `quorlited`."""

import dataclasses
import json

from harness.cluster import ROOT

DIRECTORY = ROOT / "crates/http-api/console"


@dataclasses.dataclass(frozen=True)
class Package:
    name: str
    version: str
    license: str
    # Where npm installs the package, e.g. node_modules/preact.
    path: str
    # The algorithm and the Base64 digest, e.g. sha512-wVr….
    integrity: str


def list_packages():
    """Returns the packages in the lock file, except for the build and test tools."""
    entries = json.loads((DIRECTORY / "package-lock.json").read_text())["packages"]
    return [
        Package(path.rpartition("node_modules/")[2], entry["version"], entry["license"], path, entry["integrity"])
        for path, entry in entries.items()
        if path and not entry.get("dev")
    ]
