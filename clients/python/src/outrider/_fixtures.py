"""How an application's code finds the Delivery of the running test."""

from collections.abc import Callable

active: list[Callable[[], None]] = []


def announce_loop() -> None:
    """Report that the running event loop has the application's connections."""
    for adopt_loop in active:
        adopt_loop()
