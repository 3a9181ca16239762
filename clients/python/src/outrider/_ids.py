"""Version 7 UUIDs that ascend within a process (RFC 9562, section 6.2, method 3)."""

import os
import re
import threading
import time
from uuid import UUID

from ._errors import ValidationError

_UUID = re.compile(r"[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}")
_VARIANT = dict(zip("0123456789abcdef", "89ab" * 4, strict=True))  # sets the two high bits of a digit to 10


class IdSource:
    def __init__(self) -> None:
        self._last = 0
        self._lock = threading.Lock()

    def replace_lock(self) -> None:
        """Called in a forked child, where the thread that held the lock does not exist."""
        self._lock = threading.Lock()

    def next(self, unix_ns: int) -> str:
        ticks = (unix_ns << 12) // 1_000_000  # 4,096 for each millisecond
        with self._lock:
            if ticks <= self._last:
                ticks = self._last + 1
            self._last = ticks
        # Random bytes are not buffered, because forked processes would share the buffer.
        t, r = ticks.to_bytes(8, "big").hex(), os.urandom(8).hex()
        return f"{t[1:9]}-{t[9:13]}-7{t[13:]}-{_VARIANT[r[0]]}{r[1:4]}-{r[4:]}"


_source = IdSource()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_source.replace_lock)


def new_id() -> str:
    """Return a UUID that is greater than all earlier ones of this process, even if the clock is set back."""
    return _source.next(time.time_ns())


def parse_id(value: object) -> str:
    text = str(value) if isinstance(value, UUID) else value
    if not isinstance(text, str) or not _UUID.fullmatch(text):
        raise ValidationError("id", "is not a UUID such as 0190163d-8694-739b-aea5-966c26f8ad91")
    if not text.strip("0-"):
        raise ValidationError("id", "is the nil UUID; omit it to generate an ID")
    return text.lower()
