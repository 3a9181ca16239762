"""The child process outrider embedded. internal/app/embedded/README.md specifies its protocol."""

import json
import logging
import os
import subprocess
import threading
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from importlib import metadata
from io import BufferedReader, RawIOBase
from itertools import chain
from pathlib import Path
from queue import Empty, Queue, SimpleQueue
from subprocess import PIPE
from typing import cast

from ._channel import Channel
from ._errors import ConfigurationError, OutriderError

_log = logging.getLogger("outrider")

_LEVELS = {"debug": logging.DEBUG, "info": logging.INFO, "warn": logging.WARNING, "error": logging.ERROR}
_PATIENCE = 60  # seconds, after which a child that does not respond is killed
_BUFFER = 64 << 10  # bytes, the usual capacity of a pipe
_MAX_LINES = 10_000  # that wait for a slow log handler; the child then has to wait too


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
    """Each pipe has its own thread, and a fourth thread passes on the messages that are not calls.

    Neither a handler nor the application's loop therefore waits for a pipe, and a slow log handler delays no call.
    A forked process has none of these threads, and the input has no buffer, so a fork cannot write to the child.
    """

    def __init__(
        self, settings: Mapping[str, object], channel: Channel, on_sent: Callable[[str], None] | None = None
    ) -> None:
        """Start the process. on_sent receives the events that the child reports in the mode test."""
        self._on_sent = on_sent
        self._stop_seconds = 0.0
        self._unwritten: SimpleQueue[bytes] = SimpleQueue()  # An empty item closes the input.
        self._lines: Queue[bytes] = Queue(_MAX_LINES)  # An empty item is the end of one output.
        self._replies: SimpleQueue[tuple[str, str] | None] = SimpleQueue()  # None is the end of both outputs.
        self._send({**settings, **channel.settings})
        self._process = subprocess.Popen([program(), "embedded"], bufsize=0, stdin=PIPE, stdout=PIPE, stderr=PIPE)
        _start_thread("input", self._write)
        _start_thread("output", partial(self._read_calls, channel))
        _start_thread("errors", self._read_errors)
        self._reporter = _start_thread("log", self._report)

    def _send(self, message: Mapping[str, object]) -> None:
        self._unwritten.put(json.dumps(message, separators=(",", ":")).encode() + b"\n")

    def _write(self) -> None:
        with suppress(OSError), cast(RawIOBase, self._process.stdin) as pipe:  # The output shows why a child has ended.
            while True:
                messages = [self._unwritten.get()]
                messages += [self._unwritten.get() for _ in range(self._unwritten.qsize())]
                if not all(messages):
                    return
                rest = memoryview(b"".join(messages))
                while rest:
                    rest = rest[pipe.write(rest) :]

    def _read_calls(self, channel: Channel) -> None:
        try:
            with BufferedReader(cast(RawIOBase, self._process.stdout), _BUFFER) as output:
                channel.serve(output, self._unwritten.put, self._lines.put)
        except Exception:
            _log.exception("cannot read the output of outrider embedded")
            self._process.kill()
        finally:
            self._unwritten.put(b"")
            self._lines.put(b"")

    def _read_errors(self) -> None:
        with BufferedReader(cast(RawIOBase, self._process.stderr)) as errors:
            for line in errors:
                self._lines.put(line)
        self._lines.put(b"")

    def _report(self) -> None:
        for line in chain(iter(self._lines.get, b""), iter(self._lines.get, b"")):
            kind, _, text = line.decode(errors="replace").rstrip("\r\n").partition(" ")
            if kind in _LEVELS:
                with suppress(Exception):  # A failing log filter must not end this thread.
                    _log.log(_LEVELS[kind], "%s", text)
            elif kind == "sent" and self._on_sent:
                self._on_sent(text)
            else:
                self._replies.put((kind, text))
        self._replies.put(None)

    def await_start(self) -> None:
        *_, (_, millis) = self._await("ready", 0)
        self._stop_seconds = int(millis) / 1000

    def ask(self, message: Mapping[str, object], last: str, seconds: float) -> list[tuple[str, str]]:
        """Send a message, and return the replies through the kind last. seconds is how long the request can take."""
        self._send(message)
        return self._await(last, seconds)

    def _await(self, last: str, seconds: float) -> list[tuple[str, str]]:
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
        """Wait for a graceful stop. The input stays open for the replies; closing it would report a crash."""
        self._send({"stop": True})
        self._reporter.join(self._stop_seconds + _PATIENCE)
        if self._reporter.is_alive():
            self._process.kill()
        self._process.wait()


def _start_thread(name: str, function: Callable[[], None]) -> threading.Thread:
    thread = threading.Thread(target=function, name=f"outrider-{name}", daemon=True)
    thread.start()
    return thread
