"""The HTTP endpoint for separate workers, independent of the web framework."""

import json
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
lazy import asyncio  # slow to import, and not needed by synchronous applications

from ._dispatcher import RunningTask, TaskDispatcher
from ._errors import SignatureError
from ._handlers import Outcome
from ._replies import DONE, Kind, Reply, too_large
from ._signatures import Keys

_PROBE = {"outrider-probe": "1"}
_TEXT = "text/plain; charset=utf-8"

# The status of each outcome, with the headers that distinguish it from a proxy's response.
_FORMS: dict[Kind, tuple[int, dict[str, str]]] = {
    "done": (200, {"outrider-result-in": "body"}),
    "threw": (500, {}),
    "retry": (500, {}),
    "fail": (422, {}),
    "defer": (429, {}),
    "snooze": (429, {"outrider-wait": "task"}),
    "hold": (429, {"outrider-wait": "type"}),
    "running": (429, {"outrider-refusal": "running"}),
    "interrupted": (503, {"outrider-refusal": "interrupted"}),
    "unstarted": (503, {}),
    "no_handler": (503, {}),
    "too_large": (413, {}),
}


@dataclass(frozen=True, slots=True)
class Response:
    status: int
    headers: list[tuple[str, str]]
    body: bytes = b""


def _text(status: int, text: str, headers: Mapping[str, str] | None = None, media: str = _TEXT) -> Response:
    body = text.encode(errors="replace")
    standard = [("content-type", media), ("content-length", str(len(body))), ("x-content-type-options", "nosniff")]
    return Response(status, [*standard, *(headers or {}).items()], body)


def _response(reply: Reply) -> Response:
    """Return the response for an outcome. Outrider recognizes the first words of an exception's body."""
    optional = {
        "retry-after": reply.retry_after or reply.delay,
        "outrider-delay": reply.delay,
        "outrider-ambiguous": reply.ambiguous and 1,
        "outrider-cost": reply.cost,
    }
    headers = {name: str(value) for name, value in optional.items() if value is not None}
    if reply.outcome == "done" and not reply.message:
        return Response(204, [*headers.items()])
    status, stated = _FORMS[reply.outcome]
    prefix = "the handler threw an exception: " if reply.outcome == "threw" else ""
    return _text(status, prefix + reply.message, stated | headers)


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
            return _text(405, "a task request must use POST", {"allow": "POST"})
        if size is not None and size > self.max_body:
            return _response(too_large(self.max_body))
        return None

    def _answer_probe(self, headers: Mapping[str, bytes]) -> Response:
        try:
            self._keys.verify_options(b"outrider-probe", headers)
        except SignatureError as error:
            return _text(401, str(error), _PROBE)
        if headers.get("outrider-probe") == b"schedules":
            handlers = sorted(self._dispatcher.handlers.items())
            schedules = [{"type": name, **handler.schedule} for name, handler in handlers if handler.schedule]
            body = json.dumps({"schedules": schedules}, separators=(",", ":"))
            return _text(200, body, _PROBE, "application/json")
        return _text(200, self._dispatcher.list_types(), _PROBE)

    def _cancel(self, headers: Mapping[str, bytes]) -> Response:
        try:
            self._keys.verify_options(b"outrider-cancel", headers)
        except SignatureError as error:
            return _text(401, str(error))
        if self._dispatcher.cancel(headers["webhook-id"].decode(errors="replace")):
            return _response(DONE)
        return _text(404, "this task is not running in this process")

    def _admit(self, headers: Mapping[str, bytes], body: bytes) -> Response | RunningTask:
        if len(body) > self.max_body:
            return _response(too_large(self.max_body))
        try:
            self._keys.verify_task(headers, body)
        except SignatureError as error:
            return _text(401, str(error))
        task = self._dispatcher.admit({name: value.decode(errors="replace") for name, value in headers.items()}, body)
        return _response(task) if isinstance(task, Reply) else task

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
        if isinstance(task, Response):
            return task
        try:
            return _response(task.reply(task.handler.run(task.request, wait)))
        finally:
            task.end()

    async def serve_async(self, headers: Mapping[str, bytes], body: bytes) -> Response:
        task = self._admit(headers, body)
        if isinstance(task, Response):
            return task

        async def run() -> Outcome:
            try:
                return await task.handler.run_async(task.request)
            finally:
                task.end()

        # If the server cancels the request, a handler in a thread continues, and must keep its mark.
        return _response(task.reply(await (run() if task.handler.is_async else asyncio.shield(run()))))
