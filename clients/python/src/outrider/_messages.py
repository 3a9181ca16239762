"""What an application enqueues, and the limits that apply to it."""

from collections.abc import Mapping
from dataclasses import KW_ONLY, dataclass, fields
from datetime import datetime, timedelta
from uuid import UUID

from ._errors import ConfigurationError

LARGEST_KEY = 2048


@dataclass(slots=True)
class Event:
    """An event about an aggregate, such as ``Event("order", 42, "OrderPlaced", {"total": 5})``."""

    aggregate_type: str
    aggregate_id: str | int | UUID
    type: str
    payload: object = None
    """Bytes and strings are stored as they are, and None as NULL. Other values become JSON."""
    _: KW_ONLY
    key: str | int | UUID | None = None
    """Events with the same key are delivered in order. Default: the aggregate ID."""
    unordered: bool = False
    """Deliver the event in any order. It cannot be combined with key."""
    headers: Mapping[str, str] | None = None
    delay: timedelta | None = None
    """The time before delivery, by the database's clock. It cannot be combined with available_at."""
    available_at: datetime | None = None
    """The earliest time of delivery. It needs a time zone."""
    id: str | UUID | None = None
    """Default: a new version 7 UUID."""
    content_type: str | None = None
    """Default: application/json."""
    schema_version: str | int | None = None
    traceparent: str | None = None
    """Default: the current OpenTelemetry span. An empty string stores none."""


@dataclass(slots=True)
class Task:
    """Work that a worker runs after the commit. The fields that Event also has mean the same."""

    type: str
    payload: object = None
    _: KW_ONLY
    unique_key: str | int | UUID | None = None
    """The task is not added while an unfinished task has the same type and unique key."""
    once: bool = False
    """Keep the unique key reserved after the task is done, until retention deletes the task."""
    group: str | int | UUID | None = None
    """What the task belongs to, such as an account. A worker can limit the concurrency of each group."""
    priority: int = 0
    """From -32768 to 32767. Among the due tasks of a type, higher values run first."""
    member_key: str | int | UUID | None = None
    """Identifies a member within its batch, also after it has finished. A second member with the key is not added."""
    headers: Mapping[str, str] | None = None
    delay: timedelta | None = None
    available_at: datetime | None = None
    id: str | UUID | None = None
    content_type: str | None = None
    """Default: application/json, or text/plain or application/octet-stream for a str or bytes that is not JSON."""
    schema_version: str | int | None = None
    traceparent: str | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Limits:
    """Sizes are in bytes of UTF-8. None means no limit."""

    max_payload: int | None = 1 << 20
    max_key: int = 512
    """Limits the key and the aggregate ID. At most 2,048."""
    max_type: int | None = 255
    """Limits the aggregate type, the type and the content type. On MySQL, at most 2,048."""
    max_headers: int | None = 64
    max_header_bytes: int | None = 16 << 10

    def __post_init__(self) -> None:
        for field in fields(self):
            value = getattr(self, field.name)
            if value is not None and (not isinstance(value, int) or value < 1):
                raise ConfigurationError(f"{field.name} must be a positive integer, or None for no limit")
        if self.max_key is None or self.max_key > LARGEST_KEY:
            raise ConfigurationError(f"max_key must be between 1 and {LARGEST_KEY}")
