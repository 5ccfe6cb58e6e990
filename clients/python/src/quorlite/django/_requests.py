"""Tracks the HTTP request that a thread is handling, so that its reads share one leadership confirmation.

A page has the same scope as Django's connections, which is the thread. Under ASGI, Django sends the signals on the
thread that also runs the request's queries. Any other thread has no page, so its reads are linearizable. If concurrent
requests share a thread, each signal discards the confirmation, which is safe for all of them.
"""

from asgiref.local import Local
from django.core.signals import request_finished, request_started

from quorlite._page import Page

_thread = Local(thread_critical=True)


def find_page() -> Page | None:
    """Returns the page of the current request, or `None` outside a request."""
    return getattr(_thread, "page", None)


def _start_page(**_: object) -> None:
    _thread.page = Page()


def _end_page(**_: object) -> None:
    _thread.page = None


request_started.connect(_start_page)
request_finished.connect(_end_page)
