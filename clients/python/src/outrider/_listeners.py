"""The registry of listeners."""

import typing
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field, is_dataclass
from typing import Any, Literal

from ._errors import ConfigurationError
from ._events import EventContext
from ._handlers import Handler, payload_annotation
from ._payloads import is_model

EVERY_TYPE = "*"


@dataclass
class Listener:
    """The functions that share a name, by event type."""

    handlers: dict[str, Handler] = field(default_factory=dict)
    classes: dict[str, type] = field(default_factory=dict)
    """The classes whose names have selected a type."""
    type_from: list[dict[str, object]] = field(default_factory=list)
    """The child's setting, with an entry for each function that has from_."""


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
        Without types, two classes cannot have one name, and the listener must also receive each subclass.

        from_ is where the function's types begin: with the stored events ("earliest"), or after them ("now"). A
        function that adds types to an existing listener must have it. So must one function of a new listener if the
        table already has a destination and events, so that a new name cannot repeat old side effects.

        A registration raises ConfigurationError while Outrider is running.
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
            self._add(name, handlers, {} if named else classes, from_)
            return function

        return register

    def _add(self, name: str, handlers: dict[str, Handler], classes: dict[str, type], from_: str | None) -> None:
        if self._channels:
            raise ConfigurationError(
                f"a function of the listener {name!r} would miss its events, because Outrider has already started; "
                "import its module before you call run, run_forever or Delivery"
            )
        listener = self._by_name.get(name, Listener())
        if taken := listener.handlers.keys() & handlers.keys():
            raise ConfigurationError(f"the listener {name!r} already has a function for the type {min(taken)!r}")
        for kind in classes.values():
            self._require_unique_name(kind)
        listener.handlers |= handlers
        listener.classes |= classes
        if from_:
            listener.type_from.append({"types": _listed_types(handlers), "from": from_})
        self._by_name[name] = listener

    def _require_unique_name(self, kind: type) -> None:
        for name, listener in self._by_name.items():
            other = listener.classes.get(kind.__name__, kind)
            if other is not kind:
                raise ConfigurationError(
                    f"{_full_name(kind)} and {_full_name(other)} of the listener {name!r} both select the type "
                    f"{kind.__name__!r}, so a function would receive the events of the other class; give the events "
                    f'different types and name them in types, or if that is intended, pass types=["{kind.__name__}"]'
                )

    def _settings(self) -> list[dict[str, object]]:
        """Describe the listeners to the child. Only now are the subclasses of their payloads known."""
        for name, listener in self._by_name.items():
            _require_subclasses(name, listener)
        return [
            {"name": name, "types": _listed_types(listener.handlers), "type_from": listener.type_from}
            for name, listener in self._by_name.items()
        ]


def _listed_types(handlers: dict[str, Handler]) -> list[str]:
    """For the child, an empty list means every type."""
    return [] if EVERY_TYPE in handlers else sorted(handlers)


def _type_names(types: str | Iterable[str]) -> list[str]:
    names = list(types) if isinstance(types, Iterable) and not isinstance(types, str) else [types]
    if not names or not all(isinstance(name, str) and name for name in names):
        raise ConfigurationError('types must have the names of event types, or be "*" for every type')
    for name in names:
        if EVERY_TYPE in name and name != EVERY_TYPE:
            raise ConfigurationError(
                f"the type {name!r} has a wildcard, which types does not support; list each type, "
                'or pass types="*" and narrow the listener with match in the file of config'
            )
    return [str.__str__(name) for name in names]


def _require_subclasses(name: str, listener: Listener) -> None:
    """Refuse a listener that takes a class, but would miss the events that are named after one of its subclasses."""
    for kind in listener.classes.values():
        for subclass in _subclasses(kind):
            # Pydantic creates a subclass, such as Page[int], for each use of a generic model.
            if subclass.__name__ not in listener.handlers and subclass.__name__.isidentifier():
                raise ConfigurationError(
                    f"the listener {name!r} takes {_full_name(kind)}, but would miss the events of its subclass "
                    f"{_full_name(subclass)}; register a function for that subclass, "
                    f"or annotate the payload with {kind.__name__} | {subclass.__name__}, "
                    f'or if the listener does not need them, pass types=["{kind.__name__}"]'
                )


def _subclasses(kind: type) -> Iterator[type]:
    subclass: type
    for subclass in kind.__subclasses__():
        yield subclass
        yield from _subclasses(subclass)


def _full_name(kind: type) -> str:
    return f"{kind.__module__}.{kind.__qualname__}"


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
