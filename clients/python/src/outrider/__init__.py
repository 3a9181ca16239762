"""Outrider's client: enqueue events and tasks in your transaction, serve tasks, and consume events once.

outbox = Outbox()
with session.begin():
    session.add(order)
    outbox.add(session, Event("order", order.id, "OrderPlaced", {"total": order.total}))
"""

from ._api import api_outcome
from ._batches import BatchState, BatchStatus
from ._embedded import run, run_forever
from ._errors import (
    BatchClosedError,
    BatchExistsError,
    ConfigurationError,
    MissingTableError,
    NotAwaitedError,
    NoTransactionError,
    OutriderError,
    SignatureError,
    UniqueKeyTakenError,
    ValidationError,
)
from ._events import EventContext
from ._failures import TaskFailure
from ._handlers import Defer, Fail, HoldType, Outcome, Retry, Snooze, TaskRequest
from ._ids import new_id
from ._inbox import AsyncInbox, Inbox
from ._listeners import Listeners
from ._lookup import TaskState, TaskStatus
from ._messages import Event, Limits, Task
from ._outbox import AsyncOutbox, Outbox
from ._signatures import Webhook, WebhookVerifier
from ._tasks import Tasks

__all__ = [
    "AsyncInbox",
    "AsyncOutbox",
    "BatchClosedError",
    "BatchExistsError",
    "BatchState",
    "BatchStatus",
    "ConfigurationError",
    "Defer",
    "Event",
    "EventContext",
    "Fail",
    "HoldType",
    "Inbox",
    "Limits",
    "Listeners",
    "MissingTableError",
    "NoTransactionError",
    "NotAwaitedError",
    "Outbox",
    "Outcome",
    "OutriderError",
    "Retry",
    "SignatureError",
    "Snooze",
    "Task",
    "TaskFailure",
    "TaskRequest",
    "TaskState",
    "TaskStatus",
    "Tasks",
    "UniqueKeyTakenError",
    "ValidationError",
    "Webhook",
    "WebhookVerifier",
    "api_outcome",
    "new_id",
    "run",
    "run_forever",
]
