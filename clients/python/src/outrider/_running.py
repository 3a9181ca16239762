"""The tasks whose handlers run in this process."""

import threading
from datetime import UTC, datetime

from ._handlers import TaskRequest

_UNIQUE = "outrider-unique"


def _holds(request: TaskRequest, unique: str) -> bool:
    return request.headers.get(_UNIQUE) == unique and (request.deadline is None or request.deadline > datetime.now(UTC))


class RunningTasks:
    def __init__(self) -> None:
        self._by_id: dict[str, TaskRequest] = {}
        self._lock = threading.Lock()

    def start(self, request: TaskRequest) -> bool:
        """Register a task, unless a handler runs for its ID, or for its unique key and before its deadline."""
        unique = request.headers.get(_UNIQUE)
        with self._lock:
            if request.id in self._by_id or (unique and any(_holds(other, unique) for other in self._by_id.values())):
                return False
            self._by_id[request.id] = request
            return True

    def end(self, request: TaskRequest) -> None:
        with self._lock:
            del self._by_id[request.id]

    def get(self, task_id: str) -> TaskRequest | None:
        with self._lock:
            return self._by_id.get(task_id)
