"""The task endpoint as an ASGI application."""

from collections.abc import Awaitable, Callable, Mapping
from typing import Any

from ._endpoint import Endpoint, Response, content_length

Receive = Callable[[], Awaitable[Mapping[str, Any]]]
Send = Callable[[dict[str, Any]], Awaitable[None]]


class AsgiApplication:
    """A class, because Starlette's add_route would call a function with a Request."""

    def __init__(self, endpoint: Endpoint) -> None:
        self._endpoint = endpoint

    async def __call__(self, scope: Mapping[str, Any], receive: Receive, send: Send) -> None:
        if scope["type"] == "lifespan":
            while (await receive())["type"] == "lifespan.startup":
                await send({"type": "lifespan.startup.complete"})
            await send({"type": "lifespan.shutdown.complete"})
        elif scope["type"] != "http":
            await send({"type": "websocket.close"})
        elif response := await self._serve(scope, receive):
            headers = [(name.encode(), value.encode()) for name, value in response.headers]
            await send({"type": "http.response.start", "status": response.status, "headers": headers})
            await send({"type": "http.response.body", "body": response.body})

    async def _serve(self, scope: Mapping[str, Any], receive: Receive) -> Response | None:
        headers = {name.decode("latin-1").lower(): value for name, value in scope["headers"]}
        if response := self._endpoint.early_response(scope["method"], headers, content_length(headers)):
            return response
        body = bytearray()
        while len(body) <= self._endpoint.max_body:
            message = await receive()
            if message["type"] == "http.disconnect":
                return None
            body += message.get("body", b"")
            if not message.get("more_body"):
                break
        return await self._endpoint.serve_async(headers, bytes(body))
