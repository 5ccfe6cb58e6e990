"""Schemathesis hooks that close a change feed or a live query as soon as its headers have arrived.

Schemathesis reads each response to its end, but these streams never end. Their status and content type are still
checked, and so is the body of an error response.
"""

from urllib.parse import urlsplit

from requests.adapters import HTTPAdapter

STREAM_PATHS = ("/db/changes", "/db/subscribe", "/db/watch")

original_send = HTTPAdapter.send


def send_and_close_stream(adapter, request, **options):
    response = original_send(adapter, request, **options)
    if urlsplit(request.url).path in STREAM_PATHS and "Content-Length" not in response.headers:
        response.close()
        response._content = b""
    return response


HTTPAdapter.send = send_and_close_stream
