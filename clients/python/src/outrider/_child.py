"""The child process outrider embedded. internal/embedded/README.md specifies its protocol."""

import json
import logging
import os
import subprocess
import threading
from collections.abc import Callable, Mapping
from contextlib import suppress
from importlib import metadata
from queue import Empty, SimpleQueue
from typing import IO, Any, cast

from ._errors import ConfigurationError, OutriderError

_log = logging.getLogger("outrider")

_LEVELS = {"debug": logging.DEBUG, "info": logging.INFO, "warn": logging.WARNING, "error": logging.ERROR}
_PATIENCE = 60  # seconds, after which a child that does not respond is killed


def _program() -> str:
    if program := os.environ.get("OUTRIDER_BIN"):
        return program
    with suppress(metadata.PackageNotFoundError):
        for file in metadata.files("outrider-bin") or ():
            if file.stem == "outrider":
                return str(file.locate())
    raise ConfigurationError("the outrider binary is missing; install the package outrider-bin, or set OUTRIDER_BIN")


class Child:
    def __init__(self, on_event: Callable[[dict[str, Any]], None]) -> None:
        self._on_event = on_event
        self._process = subprocess.Popen(
            [_program(), "embedded"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
        )
        self._input = cast(IO[bytes], self._process.stdin)
        self._replies: SimpleQueue[tuple[str, str] | None] = SimpleQueue()  # None is the end of the output
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self) -> None:
        with cast(IO[bytes], self._process.stdout) as output:
            for line in output:
                kind, _, text = line.decode(errors="replace").rstrip("\r\n").partition(" ")
                if kind in _LEVELS:
                    _log.log(_LEVELS[kind], "%s", text)
                elif kind == "sent":
                    self._on_event(json.loads(text))
                else:
                    self._replies.put((kind, text))
        self._replies.put(None)

    def ask(self, message: Mapping[str, object], last: str, seconds: float = 0) -> list[tuple[str, str]]:
        """Send a message, and return the replies before the kind last. seconds is how long the request can take."""
        with suppress(OSError):  # the output shows why the child has ended
            self._input.write(json.dumps(message).encode() + b"\n")
            self._input.flush()
        replies: list[tuple[str, str]] = []
        problem = "has ended"
        try:
            while reply := self._replies.get(timeout=seconds + _PATIENCE):
                if reply[0] == last:
                    return replies
                replies.append(reply)
        except Empty:
            self._process.kill()
            problem = "did not respond, and was killed"
        self._replies.put(None)
        output = "".join(f"\n{kind} {text}".replace("\nfailed ", "\n") for kind, text in replies)
        raise OutriderError(f"outrider embedded {problem} (exit status {self._process.wait()}){output}")

    def stop(self) -> None:
        with suppress(OSError):
            self._input.close()
        try:
            self._process.wait(_PATIENCE)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()
