"""The child process outrider embedded. internal/app/embedded/README.md specifies its protocol."""

import json
import logging
import os
import subprocess
import threading
from collections.abc import Callable, Mapping
from contextlib import suppress
from importlib import metadata
from pathlib import Path
from queue import Empty, SimpleQueue
from typing import IO, cast

from ._errors import ConfigurationError, OutriderError

_log = logging.getLogger("outrider")

_LEVELS = {"debug": logging.DEBUG, "info": logging.INFO, "warn": logging.WARNING, "error": logging.ERROR}
_PATIENCE = 60  # seconds, after which a child that does not respond is killed


def program() -> str:
    if path := os.environ.get("OUTRIDER_BIN"):
        return path
    with suppress(metadata.PackageNotFoundError):
        package = metadata.distribution("outrider-bin")
        moved = Path(str(package.locate_file("bin"))).glob("*")  # after pip install --target, the file list is wrong
        for file in (*moved, *(Path(file.locate()) for file in package.files or ())):
            if file.stem == "outrider":
                return str(file)
    raise ConfigurationError("the outrider binary is missing; install the package outrider-bin, or set OUTRIDER_BIN")


class Child:
    def __init__(self, callbacks: Mapping[str, Callable[[str], None]]) -> None:
        """callbacks receive the text of the messages of their kind."""
        self._callbacks = callbacks
        self._stop_seconds = 0.0
        self._process = subprocess.Popen(
            [program(), "embedded"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
        )
        self._input = cast(IO[bytes], self._process.stdin)
        self._replies: SimpleQueue[tuple[str, str] | None] = SimpleQueue()  # None is the end of the output
        self._reader = threading.Thread(target=self._read, name="outrider-output", daemon=True)
        self._reader.start()

    def _read(self) -> None:
        with cast(IO[bytes], self._process.stdout) as output:
            for line in output:
                kind, _, text = line.decode(errors="replace").rstrip("\r\n").partition(" ")
                if kind in _LEVELS:
                    _log.log(_LEVELS[kind], "%s", text)
                elif kind in self._callbacks:
                    self._callbacks[kind](text)
                else:
                    self._replies.put((kind, text))
        self._replies.put(None)

    def start(self, settings: Mapping[str, object]) -> None:
        *_, (_, millis) = self.ask(settings, "ready")
        self._stop_seconds = int(millis) / 1000

    def ask(self, message: Mapping[str, object], last: str, seconds: float = 0) -> list[tuple[str, str]]:
        """Send a message, and return the replies through the kind last. seconds is how long the request can take."""
        line = json.dumps(message).encode() + b"\n"
        with suppress(OSError, ValueError):  # the input is closed, and the output shows why the child has ended
            self._input.write(line)
            self._input.flush()
        replies: list[tuple[str, str]] = []
        problem = "has ended"
        try:
            while reply := self._replies.get(timeout=seconds + _PATIENCE):
                replies.append(reply)
                if reply[0] == last:
                    return replies
        except Empty:
            self._process.kill()
            problem = "did not respond, and was killed"
        self._replies.put(None)
        raise OutriderError(self._describe_end(problem, replies))

    def await_end(self) -> str:
        """Wait until the child has ended, and return the reason."""
        return self._describe_end("has ended", list(iter(self._replies.get, None)))

    def _describe_end(self, problem: str, replies: list[tuple[str, str]]) -> str:
        output = "".join(f"\n{kind} {text}".replace("\nfailed ", "\n") for kind, text in replies)
        return f"outrider embedded {problem} (exit status {self._process.wait()}){output}"

    def stop(self) -> None:
        if os.name == "posix":  # a forked process can keep the input open
            self._process.terminate()
        with suppress(OSError):
            self._input.close()
        self._reader.join(self._stop_seconds + _PATIENCE)
        if self._reader.is_alive():
            self._process.kill()
        self._process.wait()
