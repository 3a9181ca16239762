"""The registry of listeners."""

import logging
import typing
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, is_dataclass
from typing import Any, Literal

from ._errors import ConfigurationError
from ._events import EventContext
from ._handlers import Handler, payload_annotation
from ._payloads import is_model

_log = logging.getLogger("outrider")

EVERY_TYPE = "*"


@dataclass
class Listener:
    """The functions that share a name, by event type."""

    handlers: dict[str, Handler] = field(default_factory=dict)
    from_: str | None = None


class Listeners:
    """Functions that receive events without a broker. Pass it to run, run_forever or testing.Delivery.

    max_body is the size of the largest payload, in bytes.
    """

    def __init__(self, *, max_body: int = 1 << 20) -> None:
        if max_body < 1:
            raise ConfigurationError("max_body must be positive")
        self._max_body = max_body
        self._by_name: dict[str, Listener] = {}
        self._channels: set[object] = set()  # those that are serving these listeners

    def register[Function: Callable[..., object]](
        self, name: str, *, types: str | Iterable[str] | None = None, from_: Literal["earliest", "now"] | None = None
    ) -> Callable[[Function], Function]:
        """Register a function, synchronous or async, for the listener with this name.

        The listener is a destination: it has its own position, and receives the events of each key in order.
        Several functions can share a name, and then share that order. Each type can have only one of them.

        The function may take the payload, an EventContext, or both. Decoding and outcomes are those of Tasks.handler.
        By default, it receives the type that has the name of the payload's dataclass or Pydantic model, or of each
        class in a union. types names the types instead, and "*" selects all that have no function of their own.

        from_ is where a new listener begins: with the stored events ("earliest"), or after them ("now"). It is
        required if the table already has a destination, so that a new name cannot repeat old side effects.
        """
        if not isinstance(name, str) or not name:
            raise ConfigurationError('name the listener, as in @listeners.register("order-view")')
        if from_ not in (None, "earliest", "now"):
            raise ConfigurationError(f'from_ must be "earliest" or "now", not {from_!r}')
        named = None if types is None else _type_names(types)

        def register(function: Function) -> Function:
            classes = _payload_classes(function)
            if not (named or classes):
                raise ConfigurationError(
                    f"a function of the listener {name!r} selects no events; annotate its payload with a dataclass "
                    'or a Pydantic model, or pass types=["OrderPlaced"], or types="*" for every type'
                )
            handlers = {t: Handler(function, context=EventContext, payload=classes.get(t)) for t in named or classes}
            self._add(name, handlers, from_)
            return function

        return register

    def _add(self, name: str, handlers: dict[str, Handler], from_: str | None) -> None:
        listener = self._by_name.setdefault(name, Listener())
        if taken := listener.handlers.keys() & handlers.keys():
            raise ConfigurationError(f"the listener {name!r} already has a function for the type {min(taken)!r}")
        if from_ and listener.from_ not in (None, from_):
            raise ConfigurationError(f'the listener {name!r} has both from_="earliest" and from_="now"')
        listener.handlers |= handlers
        listener.from_ = from_ or listener.from_
        if self._channels:
            _log.warning("a function of the listener %s is unused; register it before Outrider starts", name)

    def _settings(self) -> list[dict[str, object]]:
        return [
            {
                "name": name,
                "types": [] if EVERY_TYPE in listener.handlers else sorted(listener.handlers),
                **({"from": listener.from_} if listener.from_ else {}),
            }
            for name, listener in self._by_name.items()
        ]


def _type_names(types: str | Iterable[str]) -> list[str]:
    names = list(types) if isinstance(types, Iterable) and not isinstance(types, str) else [types]
    if not names or not all(isinstance(name, str) and name for name in names):
        raise ConfigurationError('types must have the names of event types, or be "*" for every type')
    return [str.__str__(name) for name in names]


def _payload_classes(function: Callable[..., object]) -> dict[str, Any]:
    """Return the classes of the payload by name, or none unless all are dataclasses or Pydantic models."""
    classes = _members(payload_annotation(function, EventContext))
    if not all(isinstance(kind, type) and (is_dataclass(kind) or is_model(kind)) for kind in classes):
        return {}
    by_name = {kind.__name__: kind for kind in classes}
    if len(by_name) < len(set(classes)):
        raise ConfigurationError("two classes of a listener's payload have the same name")
    return by_name


def _members(annotation: Any) -> list[Any]:
    if isinstance(annotation, typing.TypeAliasType):
        return _members(annotation.__value__)
    if typing.get_origin(annotation) is typing.Union:
        return [kind for member in typing.get_args(annotation) for kind in _members(member)]
    return [annotation]
