"""The event loop on which embedded mode runs async handlers."""

import asyncio
import threading
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from contextlib import ExitStack

from ._handlers import await_value

Wait = Callable[[Awaitable[object]], object]


def wait_on(loop: asyncio.AbstractEventLoop) -> Wait:
    return lambda awaitable: asyncio.run_coroutine_threadsafe(await_value(awaitable), loop).result()


def private_loop(stack: ExitStack) -> asyncio.AbstractEventLoop:
    """Run one loop until the stack closes, so that all handlers can share a pool."""
    started: Future[asyncio.AbstractEventLoop] = Future()
    ended: Future[None] = Future()

    async def serve() -> None:
        started.set_result(asyncio.get_running_loop())
        await asyncio.wrap_future(ended)

    threading.Thread(target=asyncio.run, args=[serve()], name="outrider-loop", daemon=True).start()
    stack.callback(ended.set_result, None)
    return started.result()
