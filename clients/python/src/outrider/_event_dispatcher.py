"""Finds the function for an event, and keeps the events of a key from overlapping."""

from collections.abc import Callable, Mapping
from datetime import datetime
from typing import Any

from ._events import EventContext
from ._handlers import Handler, Outcome
from ._listeners import EVERY_TYPE, Listeners
from ._replies import DONE, Reply, reply_to
from ._rows import DEFAULT_CONTENT_TYPE


class EventDispatcher:
    """Refuses an event while a function of its listener is running for the same key.

    The child sends a key's events one at a time, but it stops waiting after a timeout, and a new child knows nothing
    of the calls of the previous one. Only one thread may admit events, whereas any thread may end them.
    """

    def __init__(self, listeners: Listeners) -> None:
        self.handlers = {name: dict(listener.handlers) for name, listener in listeners._by_name.items()}
        self.max_body = listeners._max_body
        self._running: set[tuple[str, str | None, str | None]] = set()

    def admit(self, call: Mapping[str, Any], body: bytes) -> Reply | RunningEvent:
        """Refuse an event, or mark its key as running. In that case, the caller must run its handler and end it."""
        event = EventContext(
            listener=call["listener"],
            id=call.get("id", ""),
            type=call.get("type", ""),
            aggregate_type=call.get("aggregate_type", ""),
            aggregate_id=call.get("aggregate_id", ""),
            key=call.get("key") or None,
            body=body,
            content_type=call.get("content_type") or DEFAULT_CONTENT_TYPE,
            headers=call.get("headers") or {},
            created_at=_time(call.get("created_at", "")),
            schema_version=call.get("schema_version"),
            traceparent=call.get("traceparent"),
            attempt=call.get("attempt", 1),
            max_attempts=call.get("max_attempts"),
        )
        handlers = self.handlers.get(event.listener, {})
        handler = handlers.get(event.type) or handlers.get(EVERY_TYPE)
        if handler is None:
            return Reply("no_handler", f'the listener "{event.listener}" has no function for the type "{event.type}"')
        mark = event.listener, event.key, None if event.key else event.id
        if mark in self._running:
            return Reply("running", "the listener is still running for this event, or for an earlier one with its key")
        self._running.add(mark)
        return RunningEvent(handler, event, lambda: self._running.remove(mark))


def _time(text: str) -> datetime | None:
    try:
        return datetime.fromisoformat(text)
    except ValueError:  # An adopted table can have no time, or one outside Python's range.
        return None


class RunningEvent:
    """An event that the dispatcher has admitted."""

    deadline = None  # The child abandons the call at its timeout.

    def __init__(self, handler: Handler, request: EventContext, end: Callable[[], None]) -> None:
        self.handler = handler
        self.request = request
        self.end = end

    def interrupt(self) -> None:
        object.__setattr__(self.request, "canceled", True)  # The context is read-only for the listener.

    def reply(self, outcome: Outcome) -> Reply:
        return DONE if outcome.kind == "complete" else reply_to(outcome)
