"""Conversion between payloads and Python values."""

import dataclasses
import json
import math
import re
import sys
import types
import typing
from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from datetime import date, datetime, time
from decimal import Decimal
from enum import Enum
from typing import Any, NoReturn
from uuid import UUID

from ._decimals import Number, quote_decimals
from ._errors import ValidationError

Decoder = Callable[[bytes, str], Any]
"""Takes a body and its content type."""

_JSON_TYPE = re.compile(r"[^;]*[/+]json\s*(;|$)", re.IGNORECASE)
_FRACTION = re.compile(rb"[0-9][.eE]")
_MASK = "**********"  # what Pydantic writes for a secret


def is_model(kind: object) -> bool:
    pydantic = sys.modules.get("pydantic")
    return pydantic is not None and isinstance(kind, type) and pydantic.BaseModel in kind.__mro__


def _key_text(key: object) -> str:
    if isinstance(key, str):
        return key
    return to_json(key) if key is None or isinstance(key, int | float) else str(key)


def _check_values(value: object, masked: bool = False) -> None:
    """Refuse values whose meaning JSON would lose. Pydantic writes NaN as null without an error."""
    if type(value) in (str, int):
        return
    if masked and hasattr(value, "get_secret_value"):
        raise ValueError("a secret would be stored as asterisks; pass the result of get_secret_value()")
    if isinstance(value, datetime) and value.utcoffset() is None:
        raise ValueError("a datetime has no time zone")
    if (isinstance(value, float) and not math.isfinite(value)) or (
        isinstance(value, Decimal) and not value.is_finite()
    ):
        raise ValueError("a number is NaN or infinite")
    if isinstance(value, Mapping):
        if len({_key_text(key) for key in value}) < len(value):
            raise ValueError("two keys of a mapping become the same string")
        value = list(value.values())
    if isinstance(value, list | tuple | set | frozenset | deque):
        for item in value:
            _check_values(item, masked)


def _json_value(value: Any) -> object:
    if is_model(type(value)):
        dumped = value.model_dump(mode="json", by_alias=True)
        _check_values(value.model_dump(), masked=_MASK in repr(dumped))  # a serializer can reveal a secret
        return dumped
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        members = {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
        _check_values(members)
        return members
    if isinstance(value, date | time | Decimal | UUID):
        _check_values(value)
        return value.isoformat() if isinstance(value, date | time) else str(value)
    if isinstance(value, Enum):
        return value.value
    if isinstance(value, Mapping):
        return dict(value)
    raise TypeError(f"the type {type(value).__name__} has no JSON form")


to_json = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=_json_value).encode


def encode(payload: object) -> bytes | None:
    if payload is None:
        return None
    if isinstance(payload, (bytes, bytearray, memoryview)):
        return bytes(payload)
    try:
        _check_values(payload)
        return (payload if isinstance(payload, str) else to_json(payload)).encode()
    except UnicodeEncodeError:
        raise ValidationError("payload", "is not valid UTF-8; pass binary data as bytes") from None
    except (TypeError, ValueError, RecursionError) as error:
        raise ValidationError("payload", f"cannot be encoded as JSON: {error}") from error


def _refuse_constant(name: str) -> NoReturn:
    raise ValueError(f"{name} is not JSON")


def _plain(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _plain(member) for key, member in value.items()}
    if isinstance(value, list):
        return [_plain(item) for item in value]
    return float(value) if isinstance(value, Number) else value


def _decimal(value: Any) -> Decimal:
    return Decimal(value.text if isinstance(value, Number) else str(_expect(value, str, int, float)))


_PARSERS = {number: json.JSONDecoder(parse_constant=_refuse_constant, parse_float=number) for number in (float, Number)}


def from_json(body: bytes, number: type[float] = float) -> Any:
    return _PARSERS[number].decode(body.decode())


def is_json(body: bytes) -> bool:
    try:
        json.loads(body.decode(), parse_constant=_refuse_constant, parse_int=str)
    except ValueError, RecursionError:
        return False
    return True


def _require_json(body: bytes, content_type: str, number: type[float] = float) -> Any:
    try:
        return from_json(body, number)
    except ValueError as error:
        if not _JSON_TYPE.match(content_type):
            raise ValueError(
                f"it is {content_type}, but the handler expects JSON; annotate it as str or bytes"
            ) from error
        raise ValueError(
            f"it is labeled {content_type}, but is not JSON ({error}); "
            "to enqueue other text or bytes, set content_type, for example to text/plain"
        ) from error


def _by_content_type(body: bytes, content_type: str) -> Any:
    if _JSON_TYPE.match(content_type):
        return _require_json(body, content_type)
    return body.decode() if content_type.lower().startswith("text/") else body


def _with_exact_decimals(body: bytes, model: type) -> bytes | str:
    if not _FRACTION.search(body):
        return body
    return json.dumps(quote_decimals(json.loads(body, parse_float=Number), [model]))


def decoder(annotation: Any) -> Decoder:
    """Return a function that decodes a payload as the given type. Raise TypeError if the type is not supported."""
    if annotation in (Any, object):
        return _by_content_type
    if annotation is bytes:
        return lambda body, _: body
    if annotation is str:
        return lambda body, _: body.decode()
    if is_model(annotation):

        def validate(body: bytes, content_type: str) -> Any:
            try:
                return annotation.model_validate_json(_with_exact_decimals(body, annotation))
            except ValueError:
                _require_json(body, content_type)
                raise

        return validate
    known: dict[type, _Converter] = {}
    convert = _converter(annotation, known)
    number = Number if Decimal in known else float

    def decode(body: bytes, content_type: str) -> Any:
        is_text = content_type.lower().startswith("text/") and not is_json(body)  # such as a member of a str Enum
        return convert(body.decode() if is_text else _require_json(body, content_type, number))

    return decode


_Converter = Callable[[Any], Any]


def _expect(value: Any, *kinds: type) -> Any:
    found = float if isinstance(value, Number) else type(value)
    if found not in kinds:
        raise ValueError(f"expected {kinds[0].__name__}, found {found.__name__}")
    return value


def _converter(kind: Any, known: dict[type, _Converter]) -> _Converter:
    """Return the inverse of _json_value for one type.

    known has the dataclasses seen so far, which may be recursive. It also has Decimal if the payload needs Number.
    """
    origin, args = typing.get_origin(kind) or kind, typing.get_args(kind)
    if kind in (Any, object):
        return lambda value: _plain(value) if Decimal in known else value
    if hasattr(kind, "__supertype__"):  # NewType
        return _converter(kind.__supertype__, known)
    if kind in (str, int, bool, types.NoneType):
        return lambda value: _expect(value, kind)
    if kind is float:
        return lambda value: float(_expect(value, float, int))
    if kind in (datetime, date, time):
        return lambda value: kind.fromisoformat(_expect(value, str))
    if kind is Decimal:
        return known.setdefault(Decimal, _decimal)
    if kind is UUID:
        return lambda value: UUID(str(_expect(value, str, int, float)))
    if origin is typing.Literal:
        return lambda value: args[args.index(value)]
    if origin is typing.Union:
        return _union([_converter(arg, known) for arg in args])
    if origin is tuple and args and args[-1] is not ...:
        items = [_converter(arg, known) for arg in args]
        return lambda value: tuple(f(v) for f, v in zip(items, _expect(value, list), strict=True))
    if origin in (list, tuple, Sequence, Iterable):
        item = _converter(args[0] if args else Any, known)
        return lambda value: (tuple if origin is tuple else list)(map(item, _expect(value, list)))
    if origin in (dict, Mapping) or typing.is_typeddict(kind):
        text: _Converter = int if args and args[0] is int else _converter(args[0] if args else Any, known)
        key = _union([text, lambda name: text(json.loads(name))])  # JSON quotes a number, a bool or None as a key
        member = _converter(args[1] if args else Any, known)
        return lambda value: {key(k): member(v) for k, v in _expect(value, dict).items()}
    if is_model(kind):
        known.setdefault(Decimal, _decimal)
        return lambda value: kind.model_validate_json(json.dumps(quote_decimals(value, [kind])))
    if isinstance(kind, type) and issubclass(kind, Enum):
        return kind
    if isinstance(kind, type) and dataclasses.is_dataclass(kind):
        return known.get(kind) or _dataclass(kind, known)
    raise TypeError(
        f"a payload cannot be decoded as {kind!r}; use a dataclass, a Pydantic model, dict or str, "
        "or bytes for the whole payload but not for a field"
    )


def _union(alternatives: list[_Converter]) -> _Converter:
    def convert(value: Any) -> Any:
        problems = []
        for alternative in alternatives:
            try:
                return alternative(value)
            except (ValueError, TypeError, ArithmeticError) as error:
                problems.append(str(error))
        raise ValueError("; ".join(problems))

    return convert


def _dataclass(kind: type, known: dict[type, _Converter]) -> _Converter:
    members: dict[str, _Converter] = {}

    def convert(value: Any) -> Any:
        # Unknown members are ignored, so that a newer producer can add fields.
        arguments = {}
        for name in members.keys() & _expect(value, dict).keys():
            try:
                arguments[name] = members[name](value[name])
            except (ValueError, TypeError, ArithmeticError) as error:
                raise ValueError(f"{name}: {error}") from error
        return kind(**arguments)

    known[kind] = convert
    hints = typing.get_type_hints(kind)
    members.update({f.name: _converter(hints[f.name], known) for f in dataclasses.fields(kind) if f.init})
    return convert
