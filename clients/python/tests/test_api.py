"""Compares the public API with that of each release. See clients/README.md."""

import inspect
import os
import re
from collections.abc import Callable, Iterator
from pathlib import Path

import outrider
import outrider.django
import outrider.testing

RELEASES = Path(__file__).parent.parent / "api"
PROTOCOLS = ("__init__", "__call__", "__enter__", "__aenter__", "__iter__", "__len__", "__getitem__")


def describe_function(path: str, function: Callable[..., object]) -> Iterator[str]:
    yield f"{path} is {'an async' if inspect.iscoroutinefunction(function) else 'a'} function"
    required = []
    for position, p in enumerate(inspect.signature(function).parameters.values()):
        if p.kind in (p.VAR_POSITIONAL, p.VAR_KEYWORD):
            yield f"{path} accepts {p.kind.description} arguments"
            continue
        if p.kind != p.KEYWORD_ONLY:
            yield f"{path} accepts {p.name} at position {position}"
        if p.kind != p.POSITIONAL_ONLY:
            yield f"{path} accepts {p.name} by name"
        if p.default is p.empty:
            required.append(p.name)
        elif isinstance(p.default, str | bytes | int | float | None):
            yield f"{path} defaults {p.name} to {p.default!r}"
    yield f"{path} requires ({', '.join(required)})"


def describe_class(path: str, cls: type) -> Iterator[str]:
    for base in cls.__mro__[:-1]:
        if base is not cls and not base.__name__.startswith("_"):
            yield f"{path} extends {base.__name__}"
        if base.__module__.startswith("outrider"):
            attributes = re.findall(r"self\.(\w+)(?=[^=\n]* = )", inspect.getsource(base))
            for name in (*vars(base), *inspect.get_annotations(base), *attributes):
                if not name.startswith("_") or name in PROTOCOLS:
                    yield from describe(f"{path}.{name}", getattr(cls, name, None))


def describe(path: str, value: object) -> Iterator[str]:
    yield path
    if inspect.isclass(value):
        yield from describe_class(path, value)
    elif inspect.isfunction(value) or inspect.ismethod(value):
        yield from describe_function(path, value)


def required_parameters(lines: set[str]) -> Iterator[tuple[str, str, set[str]]]:
    for line in lines:
        path, found, names = line.partition(" requires ")
        if found:
            yield line, path, set(re.findall(r"\w+", names))


def test_released_api_is_kept() -> None:
    current: set[str] = set()
    for module in outrider, outrider.django, outrider.testing:
        for name in module.__all__:
            current.update(describe(f"{module.__name__}.{name}", getattr(module, name)))
    if commit := os.environ.get("OUTRIDER_RECORD_API"):
        (RELEASES / f"{commit}.txt").write_text("\n".join(sorted(current)) + "\n")
    released = {line for file in RELEASES.iterdir() for line in file.read_text().splitlines()}
    assert "outrider.Outbox.add" in released
    required = {path: names for _, path, names in required_parameters(current)}
    relaxed = {line for line, path, names in required_parameters(released) if required.get(path, names) < names}
    assert sorted(released - current - relaxed) == [], "removed or changed since a release"
