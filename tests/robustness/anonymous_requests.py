"""Requests that make a server retain as much memory as possible before authentication. Used by test_overload.py.

They are built by hand, because an HTTP library refuses to send most of them.
"""

import struct

from harness.cluster import format_request

# The largest sizes that a node accepts, less some room for the rest of the head.
HEAD_BYTES = 1024 * 1024 - 2000
URL_BYTES = HTTP2_HEAD_BYTES = 64 * 1024 - 500
# The largest head that does not count toward the budget for large heads.
SMALL_HEAD_BYTES = 16 * 1024 - 500

# The rejection of a wrong token is delayed, which keeps its request in memory.
WRONG_TOKEN = {"authorization": "Bearer wrong"}
LONG_TOKEN = {"authorization": "Bearer " + "a" * SMALL_HEAD_BYTES}

# RFC 9113, §6.
DATA, HEADERS, SETTINGS, CONTINUATION = 0, 1, 4, 9
END_STREAM, END_HEADERS = 1, 4
INITIAL_WINDOW_SIZE = 4
FRAME_BYTES = 16 * 1024


def build_http1_shapes():
    """Returns the bytes that one connection sends, by the name of the shape."""

    def get(headers, path="/status"):
        return format_request("GET", path, headers=headers)

    largest = get({"x": "a" * HEAD_BYTES})
    upgrade = {"Connection": "upgrade", "Upgrade": "websocket", "Sec-WebSocket-Key": "a"}
    return {
        "one header": largest,
        "unfinished": largest[:-2],
        "unfinished small": largest[:SMALL_HEAD_BYTES],
        "after a body": format_request("POST", "/db/query", b" " * 200_000) + largest[:-2],
        "many headers": get({f"{n}" + "a" * (HEAD_BYTES // 98): "" for n in range(98)} | WRONG_TOKEN),
        "many parameters": get(WRONG_TOKEN, "/status?" + "a&" * (URL_BYTES // 2)),
        "long query": get(WRONG_TOKEN, "/db/query?q=" + "a" * URL_BYTES),
        "long token": get(LONG_TOKEN) * 10,
        "echoed host": get({"Host": "a." * (HEAD_BYTES // 2)}),
        "websocket": get(upgrade, "/") + struct.pack(">BBQ", 0x81, 0xFF, 1 << 20) + bytes(4000),
    }


def encode_frame(kind, flags, stream, payload):
    return len(payload).to_bytes(3) + struct.pack(">BBI", kind, flags, stream) + payload


def encode_string(text):
    """Encodes an HPACK string (RFC 7541, §5.2). A run of "a" uses Huffman coding, which needs another buffer."""
    data, flag = text.encode(), 0
    if len(text) >= 8 and set(text) == {"a"}:
        data, flag = int("00011" * 8, 2).to_bytes(5) * (len(text) // 8), 0x80
    if len(data) < 0x7F:
        return bytes([flag | len(data)]) + data
    prefix, rest = [flag | 0x7F], len(data) - 0x7F
    while rest >= 0x80:
        prefix.append(0x80 | rest & 0x7F)
        rest >>= 7
    return bytes([*prefix, rest]) + data


def encode_head(headers, path="/status", stream=1, flags=END_STREAM | END_HEADERS):
    fields = {":method": "GET", ":scheme": "https", ":authority": "localhost", ":path": path} | headers
    block = b"".join(b"\0" + encode_string(name) + encode_string(value) for name, value in fields.items())
    frames = b""
    for start in range(0, len(block), FRAME_BYTES):
        kind, frame_flags = (HEADERS, flags & END_STREAM) if start == 0 else (CONTINUATION, 0)
        if start + FRAME_BYTES >= len(block):
            frame_flags |= flags & END_HEADERS
        frames += encode_frame(kind, frame_flags, stream, block[start : start + FRAME_BYTES])
    return frames


def build_http2_shapes():
    """Like `build_http1_shapes`. The flow control window is closed, so that the node cannot send any response body."""
    # Each header counts 32 bytes in addition to its text.
    many = {f"{n:x}": "" for n in range(HTTP2_HEAD_BYTES // 35)}
    streams = range(1, 40, 2)
    shapes = {
        "one header": encode_head({"x": "a" * HTTP2_HEAD_BYTES}),
        "one small header": encode_head({"x": "a" * SMALL_HEAD_BYTES}),
        "unfinished": encode_head({"x": "b" * HTTP2_HEAD_BYTES}, flags=0),
        "many headers": encode_head(many | WRONG_TOKEN),
        "many headers, unfinished": encode_head(many, flags=0),
        "many parameters": encode_head(WRONG_TOKEN, "/status?" + "a&" * (URL_BYTES // 2)),
        "long tokens": b"".join(encode_head(LONG_TOKEN, stream=stream) for stream in streams),
        "echoed paths": b"".join(encode_head({}, "/" * SMALL_HEAD_BYTES, stream) for stream in streams),
        "body": encode_head(WRONG_TOKEN, flags=END_HEADERS) + encode_frame(DATA, 0, 1, bytes(FRAME_BYTES)) * 60,
    }
    settings = encode_frame(SETTINGS, 0, 0, struct.pack(">HI", INITIAL_WINDOW_SIZE, 0))
    return {name: b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + settings + frames for name, frames in shapes.items()}


def build_handshake_shapes():
    """Like `build_http1_shapes`, for clients that never complete the handshake on an HTTPS port."""
    hello = b"\1" + (65_000).to_bytes(3) + bytes(64_000 - 4)
    records = [b"\x16\3\1" + (16_000).to_bytes(2) + hello[at : at + 16_000] for at in range(0, len(hello), 16_000)]
    return {"unfinished hello": b"".join(records), "plain HTTP": b"GET / HTTP/1.1\r\nx: " + b"a" * 400_000}


SHAPES = {
    "http": build_http1_shapes(),
    "https": build_http1_shapes(),
    "h2": build_http2_shapes(),
    "handshake": build_handshake_shapes(),
}
