"""Parses HTTP responses with httptools, the binding to llhttp that uvicorn also uses."""

import httptools


class ParseError(Exception):
    """A response is malformed or incomplete."""


class Message:
    """The part of a response that has been received."""

    def __init__(self) -> None:
        # 0 until all headers have arrived.
        self.status = 0
        # The names are in lower case.
        self.headers: dict[bytes, bytes] = {}
        self.body = bytearray()
        self.is_complete = False
        self.allows_reuse = False


class ResponseParser:
    """Parses the responses on one connection. The `on_` methods are the callbacks of httptools."""

    def __init__(self) -> None:
        self._parser = httptools.HttpResponseParser(self)
        self._message: Message | None = None

    def expect_response(self) -> Message:
        """Returns the message that `feed` fills from now on."""
        self._message = Message()
        return self._message

    def feed(self, data: bytes) -> None:
        """Parses `data`, which is empty at the end of the connection. Raises `ParseError`."""
        if not data:
            self._finish()
            return
        try:
            self._parser.feed_data(data)
        except httptools.HttpParserCallbackError as error:
            # httptools wraps any exception in a callback, including that of a signal handler.
            raise error.__context__ or error from None
        except (httptools.HttpParserError, httptools.HttpParserUpgrade) as error:
            raise ParseError(f"invalid HTTP response: {error}") from None

    def _finish(self) -> None:
        message = self._current()
        if not message.status:
            raise ParseError("the connection was closed without a response")
        if b"content-length" in message.headers or b"transfer-encoding" in message.headers:
            raise ParseError("the connection was closed before the response was complete")
        # Without either header, the body ends with the connection.
        message.is_complete = True

    def _current(self) -> Message:
        if self._message is None:
            raise ParseError("received a response without a request")
        return self._message

    def on_header(self, name: bytes, value: bytes) -> None:
        self._current().headers[name.lower()] = value

    def on_headers_complete(self) -> None:
        message, status = self._current(), self._parser.get_status_code()
        if status < 200:
            # The final response follows an informational one.
            message.headers.clear()
        else:
            message.status, message.allows_reuse = status, self._parser.should_keep_alive()

    def on_body(self, data: bytes) -> None:
        self._current().body += data

    def on_message_complete(self) -> None:
        message = self._current()
        if message.status:
            message.is_complete, self._message = True, None
