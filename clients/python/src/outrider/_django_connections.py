"""Django's database connections in a handler that runs outside a view. Without Django, nothing happens."""

import sys
from collections.abc import Awaitable, Iterator
from contextlib import contextmanager
from importlib import import_module
from typing import Any


def _db() -> Any:
    in_use = "django.db" in sys.modules and import_module("django.conf").settings.configured
    return import_module("django.db") if in_use else None


def close() -> None:
    """Close the connections of a thread that ends."""
    if db := _db():
        db.connections.close_all()


@contextmanager
def as_request() -> Iterator[None]:
    if db := _db():
        db.reset_queries()
        db.close_old_connections()
    yield
    if db:
        db.close_old_connections()


async def as_async_request(handler: Awaitable[object]) -> object:
    """Give the handler's queries a thread of their own, as Django does under ASGI."""
    if not _db():
        return await handler
    sync = import_module("asgiref.sync")
    async with sync.ThreadSensitiveContext():
        try:
            return await handler
        finally:
            await sync.sync_to_async(close)()
