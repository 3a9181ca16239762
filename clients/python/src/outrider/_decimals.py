"""Exact JSON numbers. Pydantic reads a number as a float, even for a Decimal, but keeps the digits of a string."""

import collections.abc
import dataclasses
import functools
import typing
from collections.abc import Iterator
from decimal import Decimal
from typing import Any


class Number(float):
    """A JSON number that keeps its digits, for a Decimal."""

    def __init__(self, text: str) -> None:
        self.text = text


@dataclasses.dataclass(frozen=True)
class _Member:
    """The type of the value at the end of a path of keys and indexes."""

    path: tuple[str | int, ...]
    kind: Any


def quote_decimals(value: Any, kinds: list[Any]) -> Any:
    """Return parsed JSON in which each Number that one of the types reads as a Decimal is a string.

    A number is unchanged if a union also accepts a float or a string there, because it would select another type.
    """
    if not kinds or not isinstance(value, Number | dict | list):
        return value
    kinds = [alternative for kind in kinds for alternative in _alternatives(kind)]
    if isinstance(value, Number):
        return value.text if Decimal in kinds and not any(k in kinds for k in (float, str, Any, object)) else value

    def quote(key: str | int, item: Any) -> Any:
        if not isinstance(item, Number | dict | list):
            return item
        return quote_decimals(item, [inner for kind in kinds for inner in _inside(kind, key)])

    if isinstance(value, dict):
        return {key: quote(key, item) for key, item in value.items()}
    return [quote(index, item) for index, item in enumerate(value)]


def _alternatives(kind: Any) -> Iterator[Any]:
    """Expand unions, and remove whatever only wraps a type."""
    origin, args = typing.get_origin(kind), typing.get_args(kind)
    if origin is typing.Union:
        inner = args
    elif origin is typing.Annotated or getattr(origin, "_name", "") in ("Required", "NotRequired", "ReadOnly"):
        inner = args[:1]
    elif hasattr(kind, "__supertype__"):  # NewType
        inner = (kind.__supertype__,)
    elif hasattr(kind, "__value__"):  # a type statement
        inner = (kind.__value__,)
    elif getattr(kind, "__pydantic_root_model__", False):
        inner = (kind.model_fields["root"].annotation,)
    else:
        yield kind
        return
    for each in inner:
        yield from _alternatives(each)


def _inside(kind: Any, key: str | int) -> list[Any]:
    """Return the types that read one member of an object, or one item of an array."""
    origin, args = typing.get_origin(kind) or kind, typing.get_args(kind)
    if isinstance(kind, _Member):
        members: tuple[_Member, ...] = (kind,)
    elif not args and origin in (Any, object, dict, list, tuple):
        return [Any]
    elif not isinstance(origin, type):
        return []
    elif origin is tuple and ... not in args:
        members = tuple(_Member((index,), arg) for index, arg in enumerate(args))
    elif args and issubclass(origin, collections.abc.Mapping):
        return [args[-1]]
    elif args and issubclass(origin, collections.abc.Iterable):
        return [args[0]]
    else:
        members = _members(origin)
    return [_Member(m.path[1:], m.kind) if m.path[1:] else m.kind for m in members if m.path[0] == key]


@functools.cache
def _members(kind: Any) -> tuple[_Member, ...]:
    """Return the fields of a model, dataclass, TypedDict or NamedTuple, under each of their names."""
    if not getattr(kind, "__pydantic_complete__", True) and hasattr(kind, "model_rebuild"):
        kind.model_rebuild(raise_errors=False)  # resolves forward references
    if fields := getattr(kind, "model_fields", None) or getattr(kind, "__pydantic_fields__", None):
        return tuple(_Member(path, f.annotation) for name, f in fields.items() for path in _paths(name, f))
    try:
        hints = typing.get_type_hints(kind)
    except NameError:  # only Pydantic can resolve a name that is local to a function
        return ()
    positions = [_Member((index,), hints.get(name)) for index, name in enumerate(getattr(kind, "_fields", ()))]
    return (*positions, *(_Member((name,), hint) for name, hint in hints.items()))


def _paths(name: str, field: Any) -> list[tuple[str | int, ...]]:
    alias = field.validation_alias or field.alias or name
    return [tuple(getattr(each, "path", [each])) for each in (*getattr(alias, "choices", [alias]), name)]
