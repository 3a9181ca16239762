"""The task endpoint, mounted in each framework as the guide shows."""

import asyncio
import base64
import hmac
import io
import json
import re
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import datetime, timedelta
from decimal import Decimal

import fastapi
import flask
import httpx
import pydantic
import pytest
from asgiref.sync import sync_to_async
from django.db import connection, transaction
from django.test import Client, override_settings
from django.urls import path
from opentelemetry import trace

from outrider import ConfigurationError, Defer, Fail, HoldType, Retry, Snooze, Task, TaskRequest, Tasks
from outrider._endpoint import Response
from outrider.django import task_view
from outrider.testing import run_task
from vectors import cases, load

KEY = bytes(range(32))
SECRET = "whsec_" + base64.b64encode(KEY).decode()


@dataclass
class Receipt:
    order: int


def signed(task_type, body, *, key=KEY, age=0, unique_key="", task_id="task-1"):
    headers = {
        "webhook-id": task_id,
        "webhook-timestamp": str(int(time.time()) - age),
        "outrider-type": task_type,
        "outrider-aggregate-id": unique_key,
        "outrider-aggregate-id-encoded": "",
    }
    digest = hmac.digest(key, "\n".join(["outrider-task", *headers.values(), ""]).encode() + body, "sha256")
    headers |= {"outrider-signature": "v1," + base64.b64encode(digest).decode(), "outrider-attempt": "3"}
    return {name: value.encode().decode("latin-1") for name, value in headers.items()}


def call_fastapi(tasks, method, headers, body):
    app = fastapi.FastAPI()
    app.add_route("/tasks", tasks.asgi)

    async def call():
        async with httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://test") as client:
            raw = {name: value.encode("latin-1") for name, value in headers.items()}
            return await client.request(method, "/tasks", headers=raw, content=body)

    response = asyncio.run(call())
    return response.status_code, response.headers, response.text


def call_flask(tasks, method, headers, body):
    app = flask.Flask(__name__)
    app.add_url_rule("/tasks", "tasks", lambda: tasks.wsgi, methods=["POST", "OPTIONS"])
    response = app.test_client().open("/tasks", method=method, headers=headers, data=body)
    return response.status_code, response.headers, response.text


def call_django(tasks, method, headers, body):
    class Urls:
        urlpatterns = (path("tasks", task_view(tasks)),)

    with override_settings(ROOT_URLCONF=Urls):
        response = Client(enforce_csrf_checks=True).generic(method, "/tasks", body, headers=headers)
    return response.status_code, response.headers, response.content.decode()


@pytest.fixture(params=[call_fastapi, call_flask, call_django])
def call(request, databases):
    return request.param


@cases("responses", "outcomes")
@pytest.mark.parametrize("is_async", [False, True])
def test_outcome(call, case, is_async):
    spec, expected, tasks = case["handler"], case["response"], Tasks(SECRET)
    waits = {"retry": Retry, "defer": Defer, "snooze": Snooze, "holdType": HoldType}

    def handle(receipt: Receipt):
        assert receipt == Receipt(17)
        after = timedelta(milliseconds=spec["afterMillis"]) if "afterMillis" in spec else None
        match spec["outcome"]:
            case "complete":
                return spec.get("result")
            case name if name in waits:
                raise waits[name](spec["message"], after=after, retry_after=spec.get("retryAfter"))
            case "fail":
                raise Fail(spec["message"])
        raise RuntimeError(spec["message"])

    async def handle_async(receipt: Receipt):
        await asyncio.sleep(0)
        return handle(receipt)

    tasks.handler("T")(handle_async if is_async else handle)
    status, headers, body = call(tasks, "POST", signed("T", b'{"order":17}'), b'{"order":17}')
    threw = spec["outcome"] == "exception" or "exceeds the limit" in expected["body"]
    prefix = r"the handler threw an exception: \w+Error: " if threw else ""
    assert status == expected["status"]
    assert re.fullmatch(prefix + re.escape(expected["body"]), body)
    names = ("retry-after", "outrider-delay", "outrider-wait", "outrider-result-in")
    assert {name: headers[name] for name in names if name in headers} == expected["headers"]
    assert status == 204 or headers["content-type"] == "text/plain; charset=utf-8"


@cases("costs", "reports")
@pytest.mark.parametrize("is_async", [False, True])
def test_cost(call, case, is_async, caplog):
    tasks, numbers = Tasks(SECRET), {"float": float, "integer": int, "decimal": Decimal}
    errors = {"retry": Retry, "exception": OSError, "defer": Defer, "snooze": Snooze, "holdType": HoldType}
    errors["fail"] = Fail

    def handle(task: TaskRequest):
        for report in case["reports"]:
            task.report_cost(next(numbers[k](v) for k, v in report.items()) if isinstance(report, dict) else report)
        if case["outcome"] in errors:
            raise errors[case["outcome"]]("no")
        return "done" if case["outcome"] == "result" else None

    async def handle_async(task: TaskRequest):
        await asyncio.sleep(0)
        return handle(task)

    tasks.handler("T")(handle_async if is_async else handle)
    status, headers, _ = call(tasks, "POST", signed("T", b""), b"")
    header = headers.get("outrider-cost")
    assert (status, header and float(header)) == (case["status"], case["cost"])
    assert header is None or re.fullmatch(load("costs")["pattern"], header)
    assert caplog.text.count("cost of task task-1 is ignored") == case["ignored"]
    assert run_task(tasks, Task("T")).cost == case["cost"]


@pytest.mark.parametrize(("allowed", "warnings"), [("3", 0), ("5", 1)])
def test_mounted_endpoint_reports_max_attempts_without_effect(
    allowed: str, warnings: int, caplog: pytest.LogCaptureFixture
) -> None:
    tasks = Tasks(SECRET)
    tasks.handler("T", max_attempts=3)(lambda _, task: str(task.last_attempt))
    for _ in range(2):
        call_flask(tasks, "POST", signed("T", b"{}") | {"outrider-max-attempts": allowed}, b"{}")
    assert caplog.text.count("set types[].max_attempts") == warnings
    assert run_task(tasks, Task("T"), attempt=3).message == "True"


@pytest.mark.parametrize("value", [0, -1, True, 2.5, "3"])
def test_invalid_max_attempts_is_refused(value: int) -> None:
    with pytest.raises(ConfigurationError, match="max_attempts"):
        Tasks().handler("T", max_attempts=value)


@pytest.mark.parametrize("cost", [Decimal("NaN"), Decimal("sNaN"), 1j, [1], object()])
def test_other_invalid_cost_is_ignored(cost):
    tasks = Tasks()
    tasks.handler("T")(lambda _, task: task.report_cost(cost))
    outcome = run_task(tasks, Task("T"))
    assert (outcome.kind, outcome.cost) == ("complete", None)


def test_result_is_truncated_to_one_mebibyte(call):
    tasks = Tasks(SECRET)
    tasks.handler("T")(lambda: "x" + "😀" * (1 << 18))
    assert call(tasks, "POST", signed("T", b"{}"), b"{}")[2] == "x" + "😀" * ((1 << 18) - 4) + " [truncated]"


@cases("responses", "refusals")
def test_refusal(call, case):
    tasks, calls, defect = Tasks(SECRET), [], case["request"]

    @tasks.handler("T")
    def handle(receipt: Receipt):
        calls.append(receipt)

    body = {"undecodable": b'{"order":"x"}', "oversized": b" " * (1 << 20) + b"1"}.get(defect, b'{"order":1}')
    headers = signed(
        "NoSuchType" if defect == "unknownType" else "T",
        body,
        key=KEY[::-1] if defect == "mismatch" else KEY,
        age=3600 if defect == "stale" else 0,
    )
    if defect == "running":
        status, got, text = call_while_running(call)
    else:
        method = "GET" if defect == "get" else "POST"
        status, got, text = call(tasks, method, {} if defect == "unsigned" else headers, body)
    assert (status, calls) == (case["response"]["status"], [])
    assert case["response"]["bodyContains"].lower() in text.lower()
    assert all(got[name] == value for name, value in case["response"].get("headers", {}).items())


def slow_tasks() -> tuple[Tasks, threading.Event, threading.Event]:
    tasks, started, may_end = Tasks(SECRET), threading.Event(), threading.Event()
    tasks.handler("T")(lambda: (started.set(), may_end.wait(60)))
    return tasks, started, may_end


def call_while_running(call: Callable[..., tuple]) -> tuple:
    """Send a task while its handler runs, and check that it can run again afterwards."""
    tasks, started, may_end = slow_tasks()
    request = (tasks, "POST", signed("T", b""), b"")
    with ThreadPoolExecutor() as pool:
        first = pool.submit(call_flask, *request)
        assert started.wait(60)
        second = call(*request)
        may_end.set()
    assert [first.result()[0], call(*request)[0], call(*request)[0]] == [204, 204, 204]
    return second


def serve(tasks: Tasks, task_type: str, task_id: str, headers: dict[str, str]) -> asyncio.Future[Response]:
    wire = {name: value.encode() for name, value in (signed(task_type, b"", task_id=task_id) | headers).items()}
    return asyncio.ensure_future(tasks._endpoint.serve_async(wire, b""))


@pytest.mark.parametrize("is_async", [False, True])
async def test_handler_keeps_its_id_and_unique_key_after_its_request_is_canceled(is_async: bool) -> None:
    tasks, started, may_end = slow_tasks()
    tasks.handler("Quick")(lambda: None)

    @tasks.handler("Async")
    async def clean_up_slowly() -> None:
        started.set()
        try:
            await asyncio.Event().wait()
        finally:
            await asyncio.to_thread(may_end.wait, 60)

    async def statuses() -> list[int]:
        return [(await serve(tasks, "Quick", name, {"outrider-unique": "k"})).status for name in ("first", "second")]

    first = serve(tasks, "Async" if is_async else "T", "first", {"outrider-unique": "k"})
    assert await asyncio.to_thread(started.wait, 60)
    first.cancel()
    assert await statuses() == [429, 429]
    may_end.set()
    await asyncio.wait(asyncio.all_tasks() - {asyncio.current_task()}, timeout=60)
    assert await statuses() == [204, 204]


@cases("responses", "overlaps")
async def test_overlap(case: dict) -> None:
    tasks, started, running = Tasks(SECRET), asyncio.Queue[asyncio.Event](), {}

    @tasks.handler("T")
    async def handle() -> None:
        may_end = asyncio.Event()
        started.put_nowait(may_end)
        await may_end.wait()

    async def end(task_id: str) -> None:
        may_end, response = running.pop(task_id)
        may_end.set()
        assert (await response).status == 204

    for step in case["steps"]:
        if "end" in step:
            await end(step["end"])
            continue
        headers = {f"outrider-{name}": step[name] for name in ("unique", "deadline") if name in step}
        response = serve(tasks, "T", step["start"], headers)
        if step.get("refused"):
            refusal = await asyncio.wait_for(response, 60)
            assert (refusal.status, dict(refusal.headers)["outrider-refusal"]) == (429, "running")
        else:
            running[step["start"]] = (await asyncio.wait_for(started.get(), 60), response)
    for task_id in list(running):
        await end(task_id)


@cases("signatures", "probes")
def test_probe(call: Callable[..., tuple], case: dict, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(time, "time", lambda: case["now"])
    for answer in load("responses")["probes"]:
        tasks = Tasks(case["secrets"])
        for task_type in answer["types"]:
            tasks.handler(task_type)(lambda: pytest.fail("a probe ran a handler"))
        status, headers, body = call(tasks, "OPTIONS", case["headers"], b"")
        assert headers["outrider-probe"] == "1"
        if case["result"] == "valid":
            assert (status, body) == (200, answer["body"])
        else:
            assert status == 401
            assert case["result"].replace("mismatch", "does not match") in body


@cases("responses", "schedules")
def test_schedules(call: Callable[..., tuple], case: dict, monkeypatch: pytest.MonkeyPatch) -> None:
    probe, tasks = load("signatures")["probes"][0], Tasks(SECRET)

    def register() -> None:
        for h in case["handlers"]:
            every = timedelta(milliseconds=h["everyMillis"]) if "everyMillis" in h else None
            tasks.handler(h["type"], cron=h.get("cron"), zone=h.get("zone"), every=every)(lambda: None)

    if case.get("refused"):
        with pytest.raises(ConfigurationError, match=r"cron|every"):
            register()
        return
    register()
    monkeypatch.setattr(time, "time", lambda: probe["now"])
    status, headers, body = call(tasks, "OPTIONS", probe["headers"] | {"outrider-probe": "schedules"}, b"")
    assert (status, headers["outrider-probe"], headers["content-type"]) == (200, "1", "application/json")
    assert json.loads(body) == case["body"]
    assert call(tasks, "OPTIONS", {"outrider-probe": "schedules"}, b"")[0] == 401
    assert call(tasks, "POST", signed("X", b"{}"), b"{}")[0] == 204


@cases("signatures", "cancels")
def test_cancel(call: Callable[..., tuple], case: dict, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(time, "time", lambda: case["now"])
    tasks, valid = Tasks(case["secrets"]), case["result"] == "valid"

    def cancel() -> int:
        return call(tasks, "OPTIONS", case["headers"], b"")[0]

    @tasks.handler("T")
    def handle(task: TaskRequest) -> str:
        return f"{task.canceled} {cancel()} {task.canceled}"

    headers = signed("T", b"", task_id=case["headers"]["webhook-id"])
    assert call_flask(tasks, "POST", headers, b"")[2] == ("False 204 True" if valid else "False 401 False")
    assert cancel() == (404 if valid else 401)


@cases("responses", "deadlines")
def test_deadline(case: dict) -> None:
    tasks, seen = Tasks(SECRET), []

    @tasks.handler("T")
    def handle(task: TaskRequest) -> None:
        seen.append(task.deadline)

    call_flask(
        tasks, "POST", signed("T", b"") | ({"outrider-deadline": case["header"]} if "header" in case else {}), b""
    )
    assert seen == [datetime.fromisoformat(case["deadline"]) if "deadline" in case else None]


@cases("responses", "attempts")
def test_last_attempt(case: dict) -> None:
    tasks = Tasks(SECRET)

    @tasks.handler("T")
    def handle(task: TaskRequest) -> str:
        return f"{task.max_attempts} {task.last_attempt}"

    headers = signed("T", b"") | {"outrider-attempt": str(case["attempt"])}
    if "header" in case:
        headers["outrider-max-attempts"] = case["header"]
    expected = f"{case.get('maxAttempts')} {case['last']}"
    assert call_flask(tasks, "POST", headers, b"")[2] == expected
    assert run_task(tasks, Task("T"), attempt=case["attempt"], max_attempts=case.get("maxAttempts")).message == expected


@cases("signatures", "tasks")
def test_signed_request(call, case, monkeypatch):
    monkeypatch.setattr(time, "time", lambda: case["now"])
    tasks, seen, sent = Tasks(case["secrets"]), [], case["headers"]

    @tasks.handler(sent.get("outrider-type") or "T")
    def handle(task: TaskRequest):
        seen.append((task.unique_key, task.schema_version))

    call(tasks, "POST", {name: value.encode().decode("latin-1") for name, value in sent.items()}, case["body"])
    fields = (case.get("aggregateId") or sent.get("outrider-aggregate-id") or None, case.get("schemaVersion"))
    assert seen == ([fields] if case["result"] == "valid" and sent.get("outrider-type") else [])


def test_request_fields_and_trace(call):
    tasks, seen = Tasks(SECRET), []

    @tasks.handler("영수증")
    def handle(payload: bytes, task: "TaskRequest"):  # noqa: UP037 (applications can quote annotations)
        seen.append(
            (payload, task.id, task.unique_key, task.attempt, trace.get_current_span().get_span_context().span_id)
        )

    headers = signed("영수증", b"\xff\0", unique_key="voilà") | {"traceparent": f"00-{'1' * 32}-{7:016x}-01"}
    assert call(tasks, "POST", headers, b"\xff\0")[0] == 204
    assert seen == [(b"\xff\0", "task-1", "voilà", 3, 7)]
    assert not trace.get_current_span().get_span_context().is_valid


def test_synchronous_handler_does_not_block_the_event_loop():
    tasks = Tasks(SECRET)
    tasks.handler("T")(lambda: str(threading.current_thread() is threading.main_thread()))
    assert call_fastapi(tasks, "POST", signed("T", b""), b"")[2] == "False"


async def test_synchronous_handlers_do_not_use_the_default_executor():
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1))
    tasks, all_running = Tasks(SECRET), threading.Barrier(41, timeout=60)
    tasks.handler("T")(lambda: all_running.wait())
    responses = asyncio.gather(*(serve(tasks, "T", str(n), {}) for n in range(40)))
    await asyncio.to_thread(all_running.wait)
    assert {response.status for response in await responses} == {204}


async def test_mounted_endpoint_without_a_secret_refuses_tasks():
    response = await serve(Tasks(), "T", "1", {})
    assert (response.status, b"needs a secret" in response.body) == (401, True)


def test_header_as_a_delay_names_the_right_argument():
    with pytest.raises(TypeError, match="as retry_after"):
        Defer(after="7")


def test_django_handler_controls_its_transaction(postgres):
    tasks = Tasks(SECRET)

    @tasks.handler("T")
    @transaction.atomic
    def handle(receipt: Receipt):
        assert not connection.savepoint_ids, "ATOMIC_REQUESTS applies to the view"
        connection.cursor().execute("insert into orders values (%s, 'new')", [receipt.order])
        raise Retry("later")

    status, _, body = call_django(tasks, "POST", signed("T", b'{"order":1}'), b'{"order":1}')
    assert (status, body, postgres.run("select * from orders")) == (500, "later", [])


async def test_body_without_a_length_is_not_read_beyond_the_limit():
    tasks, statuses, chunks = Tasks(SECRET, max_body=10), [], []
    stream = io.BytesIO(bytes(1000))
    environ = {"REQUEST_METHOD": "POST", "wsgi.input": stream, "wsgi.input_terminated": True}
    tasks.wsgi(environ, lambda status, _: statuses.append(int(status[:3])))

    async def receive():
        chunks.append(4)
        return {"type": "http.request", "body": bytes(4), "more_body": True}

    async def send(message):
        statuses.append(message.get("status"))

    await tasks.asgi({"type": "http", "method": "POST", "headers": []}, receive, send)
    assert (statuses[:2], stream.tell(), sum(chunks)) == ([413, 413], 11, 12)


def test_handler_that_would_not_run_is_refused():
    def generator():
        yield

    def extra(payload, other: int):
        pass

    def unsupported(payload: complex):
        pass

    tasks = Tasks(SECRET)
    tasks.handler("Taken")(lambda: None)
    for task_type, function in (
        ("T", generator),
        ("T", extra),
        ("T", unsupported),
        ("Taken", extra),
        (" T", print),
        ("a\n", print),
    ):
        with pytest.raises(ConfigurationError):
            tasks.handler(task_type)(function)


def test_only_the_annotations_of_supplied_arguments_must_resolve():
    def handle(payload: int, client: OnlyForTypeChecker = None) -> OnlyForTypeChecker:  # noqa: F821
        return str(payload + 1)

    def unresolved(payload: list[OnlyForTypeChecker]):  # noqa: F821
        pass

    tasks = Tasks(SECRET)
    tasks.handler("T")(handle)
    assert run_task(tasks, Task("T", payload=1)).message == "2"
    with pytest.raises(ConfigurationError, match="OnlyForTypeChecker"):
        tasks.handler("U")(unresolved)


def test_wrapped_async_handler_is_awaited():
    tasks = Tasks(SECRET)
    tasks.handler("T")(lambda: asyncio.sleep(0, "ran"))
    assert run_task(tasks, Task("T")).message == "ran"
    assert call_fastapi(tasks, "POST", signed("T", b""), b"")[2] == "ran"


def test_async_django_handler_runs_in_the_transaction_of_the_test(postgres):
    tasks = Tasks(SECRET)

    @tasks.handler("T")
    async def handle():  # Django's asynchronous ORM methods use sync_to_async in the same way
        await sync_to_async(lambda: connection.cursor().execute("insert into orders values (1, 'new')"))()

    with transaction.atomic():
        assert run_task(tasks, Task("T")).kind == "complete"
        transaction.set_rollback(True)
    assert postgres.run("select * from orders") == []


@pytest.mark.parametrize(
    ("content_type", "payload"),
    [("text/plain; charset=utf-8", "김"), ("image/png", b"\xff"), ("application/ld+json", {"a": 1}), (None, [1])],
)
def test_content_type_selects_the_decoding_without_an_annotation(content_type, payload):
    tasks, seen = Tasks(SECRET), []
    tasks.handler("T")(lambda value: seen.append(value))
    assert run_task(tasks, Task("T", payload, content_type=content_type)).kind == "complete"
    assert seen == [payload]


def test_text_that_is_labeled_as_json_fails_with_the_remedy():
    class Model(pydantic.BaseModel):
        order: int

    def untyped(payload): ...
    def typed(payload: Receipt): ...
    def validated(payload: Model): ...

    for function in (untyped, typed, validated):
        tasks = Tasks(SECRET)
        tasks.handler("T")(function)
        status, _, message = call_flask(tasks, "POST", signed("T", b"hello"), b"hello")
        assert status == 422
        assert "set content_type" in message


def test_only_a_string_is_stored_as_the_result():
    tasks = Tasks(SECRET)
    tasks.handler("T")(lambda: Receipt(1))
    outcome = run_task(tasks, Task("T"))
    assert (outcome.kind, outcome.message) == ("complete", "")


def test_depends_is_reported(caplog: pytest.LogCaptureFixture) -> None:
    dependency = fastapi.Depends(list)
    Tasks(SECRET).handler("T")(lambda payload, session=dependency: None)
    assert "FastAPI does not provide session" in caplog.text
