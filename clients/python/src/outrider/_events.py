"""What a listener learns about an event."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime

from ._rows import DEFAULT_CONTENT_TYPE


@dataclass(frozen=True, slots=True, kw_only=True)
class EventContext:
    """One attempt to deliver an event to a listener."""

    listener: str
    id: str
    """The same in every attempt. Use it for the inbox, and as the idempotency key of external calls."""
    type: str
    aggregate_type: str = ""
    aggregate_id: str = ""
    key: str | None = None
    """The ordering key, or None for an unordered event."""
    body: bytes = b""
    content_type: str = DEFAULT_CONTENT_TYPE
    headers: Mapping[str, str] = field(default_factory=dict)
    """The event's own headers, with their names as they were enqueued."""
    created_at: datetime | None = None
    schema_version: str | None = None
    traceparent: str | None = None
    attempt: int = 1
    max_attempts: int | None = None
    canceled: bool = field(default=False, compare=False)
    """Becomes True after a timeout, at the end of the shutdown wait, or if the child ends. The function should stop."""

    def _payload(self) -> tuple[bytes, str]:
        """Return what is decoded. As for a task, a missing JSON payload is an empty object."""
        return self.body or (b"{}" if "json" in self.content_type.lower() else b""), self.content_type

    def _trace_headers(self) -> Mapping[str, str]:
        return {**self.headers, "traceparent": self.traceparent} if self.traceparent else {}

    def _name(self) -> str:
        return f"listener {self.listener} for event {self.id}"
