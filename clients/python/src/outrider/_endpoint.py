"""The HTTP endpoint for separate workers, independent of the web framework."""

import json
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
lazy import asyncio  # slow to import, and not needed by synchronous applications

from ._dispatcher import RunningTask, TaskDispatcher
from ._errors import SignatureError
from ._handlers import Outcome
from ._replies import Reply, too_large
from ._signatures import Keys

_PROBE = {"outrider-probe": "1"}


@dataclass(frozen=True, slots=True)
class Response:
    status: int
    headers: list[tuple[str, str]]
    body: bytes = b""


def _response(reply: Reply, media: str = "text/plain; charset=utf-8") -> Response:
    if reply.status == 204:
        return Response(204, [*reply.headers.items()])
    body = reply.body.encode(errors="replace")
    standard = [("content-type", media), ("content-length", str(len(body))), ("x-content-type-options", "nosniff")]
    return Response(reply.status, [*standard, *reply.headers.items()], body)


def content_length(headers: Mapping[str, bytes]) -> int | None:
    value = headers.get("content-length", b"")
    return int(value[:20]) if value.isdigit() else None


class Endpoint:
    """Header names are in lower case, and their values are the bytes on the wire."""

    def __init__(self, keys: Keys, dispatcher: TaskDispatcher) -> None:
        self._keys = keys
        self._dispatcher = dispatcher
        self.max_body = dispatcher.max_body

    def early_response(self, method: str, headers: Mapping[str, bytes], size: int | None) -> Response | None:
        """Return the response to a request whose body must not be read."""
        if method == "OPTIONS":
            return self._cancel(headers) if headers.get("outrider-cancel") == b"1" else self._answer_probe(headers)
        if method != "POST":
            return _response(Reply(405, "a task request must use POST", {"allow": "POST"}))
        if size is not None and size > self.max_body:
            return _response(too_large(self.max_body))
        return None

    def _answer_probe(self, headers: Mapping[str, bytes]) -> Response:
        try:
            self._keys.verify_options(b"outrider-probe", headers)
        except SignatureError as error:
            return _response(Reply(401, str(error), _PROBE))
        if headers.get("outrider-probe") == b"schedules":
            handlers = sorted(self._dispatcher.handlers.items())
            schedules = [{"type": name, **handler.schedule} for name, handler in handlers if handler.schedule]
            body = json.dumps({"schedules": schedules}, separators=(",", ":"))
            return _response(Reply(200, body, _PROBE), "application/json")
        return _response(self._dispatcher.probe()._replace(headers=_PROBE))

    def _cancel(self, headers: Mapping[str, bytes]) -> Response:
        try:
            self._keys.verify_options(b"outrider-cancel", headers)
        except SignatureError as error:
            return _response(Reply(401, str(error)))
        return _response(self._dispatcher.cancel(headers["webhook-id"].decode(errors="replace")))

    def _admit(self, headers: Mapping[str, bytes], body: bytes) -> Reply | RunningTask:
        if len(body) > self.max_body:
            return too_large(self.max_body)
        try:
            self._keys.verify_task(headers, body)
        except SignatureError as error:
            return Reply(401, str(error))
        return self._dispatcher.admit({name: value.decode(errors="replace") for name, value in headers.items()}, body)

    def serve(
        self,
        method: str,
        headers: Mapping[str, bytes],
        read: Callable[[int], bytes],
        wait: Callable[[Awaitable[object]], object],
    ) -> Response:
        size = content_length(headers)
        if response := self.early_response(method, headers, size):
            return response
        body, most = bytearray(), self.max_body + 1 if size is None else size
        while len(body) < most and (chunk := read(most - len(body))):
            body += chunk
        task = self._admit(headers, bytes(body))
        if isinstance(task, Reply):
            return _response(task)
        try:
            return _response(task.reply(task.handler.run(task.request, wait)))
        finally:
            task.end()

    async def serve_async(self, headers: Mapping[str, bytes], body: bytes) -> Response:
        task = self._admit(headers, body)
        if isinstance(task, Reply):
            return _response(task)

        async def run() -> Outcome:
            try:
                return await task.handler.run_async(task.request)
            finally:
                task.end()

        # If the server cancels the request, a handler in a thread continues, and must keep its mark.
        return _response(task.reply(await (run() if task.handler.is_async else asyncio.shield(run()))))
