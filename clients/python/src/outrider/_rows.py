"""Validation of events and tasks, and their conversion to rows. Nothing here uses a database."""

import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import TypeVar
from uuid import UUID

from . import _payloads, _round_trip
from ._errors import ValidationError
from ._ids import new_id, parse_id
from ._messages import Event, Limits, Task
from ._tracing import current_traceparent, is_traceparent

DEFAULT_CONTENT_TYPE = "application/json"
RESERVED_HEADERS = frozenset(
    {"id", "type", "aggregate_type", "aggregate_id", "content_type", "created_at", "traceparent", "sequence"}
)
MICROSECOND = timedelta(microseconds=1)

# Bits for the optional columns. A statement names a column only if one of its rows needs it.
KEY, CONTENT_TYPE, HEADERS, AVAILABLE_AT, GROUP, PRIORITY, BATCH, MEMBER_KEY = 1, 2, 4, 8, 16, 32, 64, 128

NOT_A_HEADER_VALUE = re.compile(r"[\x00-\x08\x0a-\x1f\x7f\ud800-\udfff]|^[ \t]|[ \t]$")
_HEADER_NAME = re.compile(r"[A-Za-z0-9!#$%&'*+.^_`|~-]+")
_CONTROL = re.compile(r"[\x00-\x1f\x7f-\x9f]")
_MAX_TASK_TEXT = 255  # characters
_PRIORITY = range(-32768, 32768)
_MAX_DELAY = MICROSECOND * (2**63 // 1000)  # about 292 years, as in Go

_Message = TypeVar("_Message", Event, Task)


@dataclass(slots=True)
class Row:
    id: str
    type: str
    payload: bytes | None
    columns: int = 0
    aggregate_type: str = ""
    aggregate_id: str = ""
    key: str | None = None
    """None means the aggregate ID, and an empty string means unordered."""
    unique_key: str | None = None
    once: bool = False
    group: str = ""
    priority: int = 0
    batch: str | None = None
    member_key: str | None = None
    content_type: str = DEFAULT_CONTENT_TYPE
    headers: str | None = None
    delay: int = 0
    """In microseconds."""
    available_at: datetime | None = None

    def size(self) -> int:
        """Return the bytes of the payload and all strings."""
        content_type = self.content_type if self.columns & CONTENT_TYPE else None
        texts = (self.id, self.type, self.aggregate_type, self.aggregate_id, self.key, self.unique_key, self.headers)
        optional = (self.group, content_type, self.batch, self.member_key)
        return len(self.payload or b"") + len("".join(filter(None, texts + optional)).encode())


def text_size(field: str, value: object, limit: int | None = None) -> int:
    """Return the size of a string in UTF-8, if a database can store it."""
    if not isinstance(value, str):
        raise ValidationError(field, f"must be a string, not {type(value).__name__}")
    try:
        size = len(value) if value.isascii() else len(value.encode())
    except UnicodeEncodeError:
        raise ValidationError(field, "is not valid UTF-8") from None
    if "\0" in value:
        raise ValidationError(field, "has a NUL character; put binary data in the payload")
    if limit is not None and size > limit:
        raise _too_large(field, size, limit)
    return size


def _too_large(field: str, size: int, limit: int) -> ValidationError:
    return ValidationError(field, f"has {size} bytes, at most {limit} are allowed; shorten it, or raise the limit")


def _required(field: str, value: str, limit: int | None) -> str:
    if type(value) is str and value.isascii() and 0 < len(value) <= (limit or 0) and "\0" not in value:
        return value  # the common case, without further calls
    if not text_size(field, value, limit):
        raise ValidationError(field, "is empty")
    return _plain(value)


def _plain(text: str) -> str:
    """Return the characters of a str subclass. Some drivers would store the name of an Enum member."""
    return str.__str__(text)


def _identifier(field: str, value: object) -> str:
    if type(value) in (str, int):
        return str(value)
    if isinstance(value, str):
        return _plain(value)
    if isinstance(value, int) and not isinstance(value, bool):
        return str(int(value))
    if isinstance(value, UUID):
        return str(value)
    if value is None:
        raise ValidationError(field, "is None; if the database generates it, flush or save the object first")
    raise ValidationError(field, f"must be a string, an integer or a UUID, not {type(value).__name__}")


def batch_text(field: str, value: object) -> str:
    """Check the name of a batch, or the key of a member."""
    text = _required(field, _identifier(field, value), None)
    if len(text) > _MAX_TASK_TEXT:
        raise ValidationError(field, f"has {len(text)} characters, at most {_MAX_TASK_TEXT} are allowed")
    if text.endswith(" "):  # MySQL ignores trailing spaces in comparisons
        raise ValidationError(field, "ends with a space")
    return text


def _check_http_value(field: str, value: str) -> None:
    """A worker sends a task's type and headers as HTTP headers."""
    if NOT_A_HEADER_VALUE.search(value):
        raise ValidationError(field, "has a control character, or a space at either end, which HTTP cannot carry")


def _check_http_header(field: str, name: str, value: str) -> None:
    if not _HEADER_NAME.fullmatch(name):
        raise ValidationError(field, "has a name that HTTP does not allow; use ASCII letters, digits and hyphens")
    _check_http_value(field, value)


class RowBuilder:
    def __init__(self, limits: Limits, json_only: bool) -> None:
        self._limits = limits
        self._json_only = json_only

    def events(self, events: Iterable[Event]) -> list[Row]:
        return self._build(events, Event, self._event)

    def tasks(self, tasks: Iterable[Task], batch: str | None = None) -> list[Row]:
        """batch is the checked name of the batch of which the tasks are members."""
        return self._build(tasks, Task, lambda task: self._task(task, batch))

    def follower(self, task: Task) -> Row:
        """Check the task that follows a batch. Nothing may delay it, or drop it as a duplicate."""
        try:
            [row] = self.tasks((task,))
        except ValidationError as error:
            raise ValidationError(f"then.{error.field}", error.problem) from None
        for field in "unique_key", "delay", "available_at":
            if getattr(row, field):
                raise ValidationError(f"then.{field}", "cannot be used for the task that follows a batch")
        return row

    def keyed_task(self, task: Task) -> Row:
        """Check the task of a call that finds it by type and unique key."""
        [row] = self.tasks((task,))
        if row.unique_key is None:
            raise ValidationError("unique_key", "is required to find the task")
        if row.once:
            raise ValidationError("once", "cannot be used to replace a task; use add_task")
        return row

    @staticmethod
    def _build(messages: Iterable[_Message], kind: type[_Message], build: Callable[[_Message], Row]) -> list[Row]:
        rows: list[Row] = []
        for message in messages:
            if not isinstance(message, kind):
                raise TypeError(f"expected outrider.{kind.__name__}, not {type(message).__name__}")
            try:
                rows.append(build(message))
            except ValidationError as error:
                error.index = len(rows)
                raise
        return rows

    def _event(self, event: Event) -> Row:
        limits = self._limits
        aggregate_type = _required("aggregate_type", event.aggregate_type, limits.max_type)
        aggregate_id = _required("aggregate_id", _identifier("aggregate_id", event.aggregate_id), limits.max_key)
        row = self._common(event)
        row.aggregate_type, row.aggregate_id = aggregate_type, aggregate_id
        key = "" if event.key is None else _identifier("key", event.key)
        if key or event.unordered:
            if key and event.unordered:
                raise ValidationError("key", "cannot be combined with unordered")
            text_size("key", key, limits.max_key)
            row.key = key
            row.columns |= KEY
        return row

    def _task(self, task: Task, batch: str | None) -> Row:
        row = self._common(task)
        unique_key = "" if task.unique_key is None else _identifier("unique_key", task.unique_key)
        text_size("unique_key", unique_key)
        row.group = "" if task.group is None else _identifier("group", task.group)
        text_size("group", row.group)
        texts = {"type": row.type, "content_type": row.content_type, "unique_key": unique_key, "group": row.group}
        for field, text in texts.items():
            if len(text) > _MAX_TASK_TEXT:
                raise ValidationError(field, f"has {len(text)} characters, at most {_MAX_TASK_TEXT} are allowed")
        _check_http_value("type", row.type)
        _check_http_value("content_type", row.content_type)
        if task.once and not unique_key:
            raise ValidationError("once", "requires unique_key")
        row.unique_key, row.once = unique_key or None, bool(task.once)
        if isinstance(task.priority, bool) or not isinstance(task.priority, int) or int(task.priority) not in _PRIORITY:
            raise ValidationError("priority", "must be an integer from -32768 to 32767")
        row.priority = int(task.priority)
        row.columns |= (GROUP if row.group else 0) | (PRIORITY if row.priority else 0)
        if task.member_key is not None and task.member_key != "":
            if batch is None:
                raise ValidationError("member_key", "requires a batch; pass the task to add_batch or add_to_batch")
            row.member_key = batch_text("member_key", task.member_key)
        if batch is not None:
            row.batch = batch
            row.columns |= BATCH | MEMBER_KEY
        return row

    def _common(self, message: Event | Task) -> Row:
        limits = self._limits
        message_type = _required("type", message.type, limits.max_type)
        payload = _payloads.encode(message.payload)
        if payload is not None:
            if limits.max_payload is not None and len(payload) > limits.max_payload:
                raise _too_large("payload", len(payload), limits.max_payload)
            if self._json_only and not _payloads.is_json(payload):
                raise ValidationError("payload", "is not valid JSON, and the payload column has the type json")
        given_id = message.id
        row = Row(new_id() if given_id is None or given_id == "" else parse_id(given_id), message_type, payload)
        content_type = message.content_type
        if isinstance(message, Task):
            _round_trip.check_models(message.payload)
            content_type = _round_trip.content_type(message.payload, payload, content_type)
        if content_type and content_type != DEFAULT_CONTENT_TYPE:
            row.content_type = _required("content_type", content_type, limits.max_type)
            if _CONTROL.search(row.content_type):
                raise ValidationError("content_type", "has control characters")
            row.columns |= CONTENT_TYPE
        traceparent = current_traceparent() if message.traceparent is None else message.traceparent
        if message.headers or traceparent or message.schema_version is not None:
            row.headers = self._headers(message, traceparent)
            if row.headers:
                row.columns |= HEADERS
        if message.delay is not None or message.available_at is not None:
            row.delay, row.available_at = _schedule(message.delay, message.available_at)
            if row.delay or row.available_at:
                row.columns |= AVAILABLE_AT
        return row

    def _headers(self, message: Event | Task, traceparent: str) -> str | None:
        limits = self._limits
        if message.headers and not isinstance(message.headers, Mapping):
            raise ValidationError("headers", "must be a mapping of strings")
        headers = dict(message.headers or {})
        if message.schema_version is not None and message.schema_version != "":
            headers["schema_version"] = _identifier("schema_version", message.schema_version)
        if limits.max_headers is not None and len(headers) > limits.max_headers:
            raise ValidationError("headers", f"has {len(headers)} entries, at most {limits.max_headers} are allowed")
        size = 0
        for name, value in headers.items():
            field = f"headers[{name!r:.80}]"
            size += text_size(field, name) + text_size(field, value)
            if not name or _CONTROL.search(name):
                raise ValidationError(field, "needs a name without control characters")
            if name.replace("İ", "i").lower() in RESERVED_HEADERS:
                raise ValidationError(field, f"is reserved; Outrider sets {', '.join(sorted(RESERVED_HEADERS))}")
            if isinstance(message, Task):
                _check_http_header(field, name, value)
        if limits.max_header_bytes is not None and size > limits.max_header_bytes:
            raise _too_large("headers", size, limits.max_header_bytes)
        if traceparent:
            if not isinstance(traceparent, str) or not is_traceparent(traceparent):
                raise ValidationError("traceparent", "is not a W3C trace context")
            headers["traceparent"] = traceparent
        return _payloads.to_json(dict(sorted(headers.items()))) if headers else None


def _schedule(delay: object, available_at: object) -> tuple[int, datetime | None]:
    microseconds = 0
    if delay is not None:
        if not isinstance(delay, timedelta):
            raise ValidationError("delay", f"must be a timedelta, not {type(delay).__name__}")
        if not timedelta() <= delay <= _MAX_DELAY:
            raise ValidationError("delay", "is negative or longer than 292 years")
        microseconds = delay // MICROSECOND
    if available_at is None:
        return microseconds, None
    if microseconds:
        raise ValidationError("delay", "cannot be combined with available_at")
    if not isinstance(available_at, datetime) or available_at.utcoffset() is None:
        raise ValidationError("available_at", "must be a datetime with a time zone")
    try:
        return 0, available_at.astimezone(UTC)
    except OverflowError:
        raise ValidationError("available_at", "is outside the years 1 to 9999") from None
