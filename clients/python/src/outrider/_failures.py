"""What a failure handler learns about the task that has failed."""

import base64
import json
from dataclasses import dataclass

SUFFIX = ".failed"  # follows a task type in the type of its failure tasks
MAX_TYPE = 255 - len(SUFFIX)  # characters


@dataclass(frozen=True, slots=True, kw_only=True)
class TaskFailure:
    """The task that has become FAILED. The request's signature does not cover these fields."""

    id: str
    unique_key: str | None = None
    group: str | None = None
    batch: str | None = None
    error_class: str
    """The class of the last attempt's error, such as refused or timeout."""
    error: str
    """The message of the last attempt. It is not masked, and can quote the payload."""
    may_have_run: bool
    """False only if the task's only run was rejected, by Fail or because the payload could not be decoded."""
    superseded: bool = False
    """A newer task has taken the unique key since the failure."""
    canceled: bool = False
    """The failed task has since been canceled or discarded."""


def parse_failure(header: str) -> TaskFailure | None:
    """Return the content of the header Outrider-Failure, or None if it is not valid."""
    try:
        fields = json.loads(base64.b64decode(header, validate=True).decode())
    except ValueError, RecursionError:
        return None
    match fields:
        case {"id": str(task_id), "class": str(error_class), "error": str(error), "may_have_run": bool(may_have_run)}:
            key, group, batch = optional = [fields.get(name) for name in ("key", "group", "batch")]
            if task_id and all(isinstance(value, str | None) for value in optional):
                return TaskFailure(
                    id=task_id,
                    unique_key=key or None,
                    group=group or None,
                    batch=batch or None,
                    error_class=error_class,
                    error=error,
                    may_have_run=may_have_run,
                    superseded=fields.get("superseded") is True,
                    canceled=fields.get("canceled") is True,
                )
    return None
