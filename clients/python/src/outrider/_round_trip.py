"""Checks that a task's handler can decode the payload, and gets the values that were enqueued."""

import dataclasses
from collections.abc import Mapping
from datetime import date, time
from decimal import Decimal
from enum import Enum
from functools import lru_cache
from typing import Any
from uuid import UUID

from ._errors import ValidationError
from ._payloads import _JSON_TYPE, Decoder, decoder, is_json, is_model, to_json

_CONVERTED = (date, time, Decimal, UUID, Enum)


def content_type(payload: object, body: bytes | None, given: str | None) -> str | None:
    """Return the content type to store, which is not JSON for other text or bytes. None means the default."""
    if body is None or not isinstance(payload, str | bytes | bytearray | memoryview):
        return given
    if (given and not _JSON_TYPE.match(str(given))) or is_json(body):
        return given
    if given:
        raise ValidationError("payload", f"is not valid JSON, but content_type is {given}")
    return "text/plain; charset=utf-8" if isinstance(payload, str) else "application/octet-stream"


def check_models(value: object) -> None:
    """Refuse a dataclass or Pydantic model that a handler with that annotation would not get back."""
    if isinstance(value, Mapping | list | tuple):
        for item in value.values() if isinstance(value, Mapping) else value:
            if not isinstance(item, str | int | float):
                check_models(item)
        return
    kind: type = type(value)
    if _fields(value) is None or (decode := _decoder(kind)) is None:
        return
    try:
        _compare(value, decode(to_json(value).encode(), "application/json"), kind.__name__)
    except Exception as error:  # a validator can raise anything
        remedy = "correct the model, or pass a dict"
        raise ValidationError(
            "payload", f"would not reach a handler as this {kind.__name__}; {remedy}: {error}"
        ) from error


@lru_cache(maxsize=256)
def _decoder(kind: type) -> Decoder | None:
    try:
        return decoder(kind)
    except TypeError, NameError:  # no handler can have this annotation
        return None


def _fields(value: Any) -> dict[str, object] | None:
    if is_model(type(value)):
        return {name: getattr(value, name) for name in type(value).model_fields} | dict(value.model_extra or {})
    if dataclasses.is_dataclass(value):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value) if field.compare}
    return None


def _compare(sent: object, received: object, path: str) -> None:
    """Raise ValueError for a difference, unless it is a JSON form in a field whose annotation names no other type."""
    if sent == received:
        return
    if (fields := _fields(sent)) is not None:
        if type(received) is type(sent):
            for name, value in fields.items():
                _compare(value, getattr(received, name, None), f"{path}.{name}")
            return
        if isinstance(received, dict):
            return
    elif isinstance(sent, Mapping) and isinstance(received, Mapping) and len(sent) == len(received):
        for key, arrived in zip(sent, received, strict=True):
            if not isinstance(arrived, str) or isinstance(key, str):
                _compare(key, arrived, f"a key of {path}")
            _compare(sent[key], received[arrived], f"{path}[{key!r}]")
        return
    elif isinstance(sent, list | tuple) and isinstance(received, list | tuple) and len(sent) == len(received):
        for i, value in enumerate(sent):
            _compare(value, received[i], f"{path}[{i}]")
        return
    elif isinstance(sent, _CONVERTED) and (isinstance(received, str) or to_json(sent) == to_json(received)):
        return  # equal JSON also covers a time in the hour that a zone repeats, which equals no time of another zone
    raise ValueError(f"{path} would change")
