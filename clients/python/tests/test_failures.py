"""Failure handlers, without a worker. test_delivery.py and test_embedded.py run them with one."""

import pydantic
import pytest

from outrider import ConfigurationError, Fail, Task, TaskFailure, TaskRequest, Tasks
from outrider.testing import FakeOutbox, failure_task, run_task
from test_tasks import SECRET, Receipt, call_flask, signed


class Model(pydantic.BaseModel):
    order: int


@pytest.fixture
def tasks():
    tasks = Tasks(SECRET)

    @tasks.handler("T")
    def run(task: TaskRequest):
        return task.batch

    return tasks


def test_failure_handler_gets_the_payload_and_the_failure(tasks):
    outbox, calls = FakeOutbox(), []
    outbox.add_batch(None, "b", [Task("T", Receipt(7), unique_key="k", group="g")])
    [task] = outbox.tasks

    @tasks.on_failed("T")
    async def failed(receipt: Receipt | None, failure: TaskFailure, request: TaskRequest):
        calls.append((receipt, failure, request.type, request.unique_key, request.batch))
        raise Fail("no address")

    assert run_task(tasks, task).message == "b"
    assert run_task(tasks, failure_task(task, "declined", may_have_run=False)).kind == "fail"
    failure = TaskFailure(
        id=task.id, unique_key="k", group="g", batch="b", error_class="refused", error="declined", may_have_run=False
    )
    assert calls == [(Receipt(7), failure, "T.failed", task.id, None)]


@pytest.mark.parametrize("kind", [Receipt, Model])
def test_failure_handler_gets_none_if_the_payload_cannot_be_decoded(tasks, kind):
    def failed(payload, failure, request):
        return f"{payload and payload.order} {failure.error} {len(request.body)}"

    failed.__annotations__ = {"payload": kind | None}
    tasks.on_failed("T")(failed)
    results = [run_task(tasks, failure_task(Task("T", {name: 7}), "e")).message for name in ("order", "renamed")]
    assert results == ["7 e 11", "None e 13"]


@pytest.mark.parametrize("headers", [{}, {"outrider-failure": "e30="}, {"outrider-failure": "{"}])
def test_request_without_a_failure_is_refused(tasks, headers):
    tasks.on_failed("T")(lambda: None)
    assert call_flask(tasks, "POST", signed("T.failed", b"{}") | headers, b"{}")[0] == 422


def test_invalid_failure_handlers_are_refused(tasks):
    def required(receipt: Receipt): ...
    def with_failure(failure: TaskFailure): ...

    with pytest.raises(ConfigurationError, match=r"add \| None"):
        tasks.on_failed("T")(required)
    with pytest.raises(ConfigurationError, match="only a handler of on_failed"):
        tasks.handler("U")(with_failure)
    tasks.on_failed("T")(with_failure)
    tasks.handler("x" * 249)(required)
    problems = {"U": "has no handler", "T": "already has", "T.failed": "is a failure task", "x" * 249: "at most 248"}
    for task_type, problem in problems.items():
        with pytest.raises(ConfigurationError, match=problem):
            tasks.on_failed(task_type)(with_failure)
