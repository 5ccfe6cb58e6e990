"""Validates a JSON array of resources against the schemas of the given and the latest Kubernetes version.

Runs with the dependency group `kubernetes`, because the schemas take hundreds of megabytes.
"""

import json
import sys

import kubernetes_validate

for resource in json.load(sys.stdin):
    for version in (sys.argv[1], kubernetes_validate.latest_version()):
        try:
            kubernetes_validate.validate(resource, version, strict=True)
        except kubernetes_validate.ValidationError as error:
            sys.exit(f"{resource['kind']} {resource['metadata']['name']} for {version}: {error.message}")
