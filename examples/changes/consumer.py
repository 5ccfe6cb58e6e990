"""Prints the change feed, and resumes after a disconnect.

Usage: python3 consumer.py URL [EVENT_ID]
"""

import http.client
import json
import sys
import time
import urllib.error
import urllib.request


def changes(url, after=None):
    """Yields change feed messages, starting after the event ID `after`."""
    while True:
        target = f"{url}/db/changes" + ("" if after is None else f"?from={after}")
        try:
            with urllib.request.urlopen(target, timeout=60) as stream:
                for line in stream:
                    if not line.endswith(b"\n"):
                        break  # The connection was lost in the middle of a message.
                    message = json.loads(line)
                    if "error" in message:
                        raise RuntimeError(message["error"])
                    if "through" not in message:
                        yield message
                    after = message.get("id", after)
        except urllib.error.HTTPError as error:
            if error.code < 500:
                raise  # After a 409, rebuild your copy.
        except OSError, http.client.HTTPException:
            pass
        time.sleep(1)


for message in changes(*sys.argv[1:]):
    print(message)
