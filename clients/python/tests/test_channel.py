"""The channel, with the test in the role of the child."""

import asyncio
import json
import threading
import time
from contextlib import ExitStack, closing, contextmanager
from datetime import UTC, datetime
from io import BufferedReader, RawIOBase
from queue import SimpleQueue

import pytest
from django.db import connection
from opentelemetry import trace

from outrider import EventContext, Listeners, TaskRequest, Tasks, api_outcome
from outrider._channel import Channel
from outrider._loops import private_loop
from test_outbox import TRACE
from vectors import cases

PATIENCE = 60


class FakeChild(RawIOBase):
    """Each read returns what one call of send has written. Closing it ends the child."""

    def __init__(self, channel):
        self._chunks, self._replies = SimpleQueue(), SimpleQueue()
        arguments = BufferedReader(self), self._replies.put, lambda _: None
        self._reader = threading.Thread(target=channel.serve, args=arguments, daemon=True)
        self._reader.start()

    def readable(self):
        return True

    def readinto(self, buffer):
        chunk = self._chunks.get()
        buffer[: len(chunk)] = chunk
        return len(chunk)

    def send(self, data):
        self._chunks.put(data)

    def task(self, number, task_type, task_id="t"):
        headers = {"webhook-id": task_id, "outrider-type": task_type}
        self.send(f"task {json.dumps({'call': number, 'size': 1, 'headers': headers})}\n7".encode())

    def event(self, number, **members):
        members = {"call": number, "listener": "view", "id": f"e{number}", "type": "T", "key": "k"} | members
        self.send(f"event {json.dumps(members)}\n".encode())

    def reply(self):
        line = self._replies.get(timeout=PATIENCE)
        assert line.startswith(b'{"reply":')
        return json.loads(line)

    def end(self):
        for _ in range(2):  # A read of an incomplete line uses the first.
            self.send(b"")
        self._reader.join()


@contextmanager
def connect(tasks=None, listeners=None):
    with ExitStack() as stack:
        channel = stack.enter_context(closing(Channel(tasks, listeners, private_loop(stack))))
        child = FakeChild(channel)
        stack.callback(child.end)
        yield child, channel


def wait_until_canceled(context):
    while not context.canceled:
        time.sleep(0.001)
    raise RuntimeError("canceled")


@cases("channel", "exchanges")
@pytest.mark.parametrize("size", [1, 8192])
@pytest.mark.parametrize("is_async", [False, True])
def test_exchange(case, size, is_async):
    tasks, listeners = Tasks(max_body=100), Listeners(max_body=100)

    def form(function):
        async def call(payload: bytes, context):
            return await asyncio.to_thread(function, payload, context)

        def call_in_thread(payload: bytes, context):
            return function(payload, context)

        return call if is_async else call_in_thread

    tasks.handler("Echo")(form(lambda payload, _: payload.decode()))
    tasks.handler("Header")(form(lambda _, task: task.headers["tenant"]))
    tasks.handler("Cost")(form(lambda _, task: task.report_cost(0.25)))
    tasks.handler("Block")(form(lambda _, task: wait_until_canceled(task)))
    listeners.register("view", types="Accept")(lambda payload: None)
    listeners.register("view", types="Throw")(form(lambda *_: 1 / 0))
    listeners.register("view", types="Wait")(form(lambda _, event: wait_until_canceled(event)))

    with connect(tasks, listeners) as (child, _):
        for step in case["steps"]:
            data = step["child"].encode()
            for start in range(0, len(data), size):
                child.send(data[start : start + size])
            replies = {reply["reply"]: reply for reply in (child.reply() for _ in step["replies"])}
            for expected in step["replies"]:
                reply = replies[expected["reply"]]
                reply["lines"] = sorted(reply.get("message", "").splitlines())
                assert {name: reply[name] for name in expected} == expected


def test_interrupt_concerns_only_tasks_and_one_child():
    tasks, listeners, started, release = Tasks(), Listeners(), threading.Semaphore(0), threading.Event()
    tasks.handler("Quick")(lambda: None)

    @tasks.handler("T")
    async def handle(task: TaskRequest):
        task.report_cost(40)
        started.release()
        try:
            await asyncio.Event().wait()
        except BaseException as error:
            raise api_outcome(error) from error

    @listeners.register("view", types="*")
    async def listen():
        started.release()
        await asyncio.to_thread(release.wait)

    with connect(tasks, listeners) as (child, channel):
        child.task(1, "T")
        child.event(2)
        assert all(started.acquire(timeout=PATIENCE) for _ in range(2))
        child.send(b"interrupt \n")
        assert child.reply().items() >= {"outcome": "interrupted", "cost": 40}.items()
        child.task(3, "Quick")
        assert child.reply()["outcome"] == "interrupted"
        release.set()
        assert child.reply() == {"reply": 2, "outcome": "done"}
        successor = FakeChild(channel)
        successor.task(1, "Quick")
        assert successor.reply()["outcome"] == "done"
        successor.end()


@pytest.mark.parametrize("rest", [b"", b'task {"ca', b'task {"call":3,"size":5,"headers":{}}\nab'])
def test_running_work_outlives_its_child(rest):
    tasks, listeners, started, release = Tasks(), Listeners(), SimpleQueue(), threading.Event()
    for register in tasks.handler("T"), listeners.register("view", types="*"):
        register(lambda _, context: (started.put(context), release.wait(PATIENCE)))
    with connect(tasks, listeners) as (first, channel):
        first.task(1, "T")
        task = started.get(timeout=PATIENCE)
        first.event(2)
        event = started.get(timeout=PATIENCE)
        first.send(rest)
        first.end()
        assert (task.canceled, event.canceled) == (False, True)
        second = FakeChild(channel)
        second.task(1, "T")
        second.event(2, id="next")
        assert [second.reply()["outcome"] for _ in range(2)] == ["running", "running"]
        release.set()
        assert {first.reply()["reply"] for _ in range(2)} == {1, 2}
        second.event(3)
        assert second.reply() == {"reply": 3, "outcome": "done"}
        second.end()


def test_blocked_loop_delays_no_other_outcome_and_an_abandoned_call_does_not_start(monkeypatch):
    # With Django, an async handler ends only after it has closed its connections, for which it needs the loop.
    monkeypatch.setattr("outrider._django_connections._db", lambda: None)
    tasks, listeners, release, events = Tasks(), Listeners(), threading.Event(), []
    tasks.handler("Thread")(lambda: None)

    @tasks.handler("Quick")
    async def quick():
        pass

    @tasks.handler("Block")
    async def block():
        release.wait(PATIENCE)

    @tasks.handler("Late")
    @listeners.register("view", types="*")
    async def listen():
        events.append(1)

    with connect(tasks, listeners) as (child, _):
        child.task(1, "Quick", "a")
        child.task(2, "Block", "b")
        child.event(3)
        child.task(5, "Late", "d")
        child.send(b'abandon {"call":3}\nabandon {"call":5}\n')
        child.task(4, "Thread", "c")
        assert {child.reply()["reply"] for _ in range(2)} == {1, 4}
        release.set()
        assert [child.reply()["outcome"] for _ in range(3)] == ["done", "unstarted", "unstarted"]
    assert events == []


def test_probe_passes_through_the_loop():
    tasks, started, release = Tasks(), threading.Event(), threading.Event()

    @tasks.handler("Block")
    async def block():
        started.set()
        release.wait(PATIENCE)

    with connect(tasks) as (child, _):
        child.task(1, "Block", "a")
        assert started.wait(PATIENCE)
        child.send(b'probe {"call":2}\ncancel {"call":3,"id":"none"}\n')
        assert child.reply()["reply"] == 3
        release.set()
        assert {child.reply()["reply"] for _ in range(2)} == {1, 2}


class Unprintable(Exception):
    def __str__(self):
        raise ValueError


@pytest.mark.parametrize(
    "error",
    [
        BaseException,
        KeyboardInterrupt,
        SystemExit,
        GeneratorExit,
        asyncio.CancelledError,
        Unprintable,
        "\ud800" * 10**6,
    ],
    ids=lambda error: getattr(error, "__name__", "long"),
)
@pytest.mark.parametrize("is_async", [False, True])
def test_every_error_gets_a_reply(error, is_async):
    def handle():
        raise ValueError(error) if isinstance(error, str) else error

    async def handle_async():
        handle()

    tasks = Tasks()
    tasks.handler("T")(handle_async if is_async else handle)
    with connect(tasks) as (child, _):
        for number in 1, 2:
            child.task(number, "T")
            reply = child.reply()
            assert reply["outcome"] == ("retry" if is_async and error is asyncio.CancelledError else "threw")
            assert len(reply["message"].encode()) <= 1 << 20


@pytest.mark.parametrize("ends_by", ["idling", "close"])
def test_thread_is_reused_and_then_closes_its_django_connection(postgres, monkeypatch, ends_by):
    monkeypatch.setitem(connection.settings_dict, "CONN_MAX_AGE", None)
    monkeypatch.setattr("outrider._threads._IDLE_SECONDS", PATIENCE)
    tasks, seen = Tasks(), set()

    @tasks.handler("T")
    def handle():
        seen.add((threading.current_thread(), connection.cursor().connection))
        if ends_by == "idling" and number == 19:
            monkeypatch.setattr("outrider._threads._IDLE_SECONDS", 0)

    with connect(tasks) as (child, _):
        for number in range(20):
            child.task(number, "T")
            assert child.reply()["outcome"] == "done"
        ((thread, opened),) = seen
        thread.join(PATIENCE if ends_by == "idling" else 0)
        assert opened.closed == (ends_by == "idling")
    assert (thread.is_alive(), opened.closed) == (False, True)


def test_listener_gets_the_context_and_the_trace():
    listeners, seen = Listeners(), []

    @listeners.register("view", types="*")
    async def listen(payload, event: EventContext):
        seen.extend([payload, event, f"{trace.get_current_span().get_span_context().trace_id:032x}"])

    members = {"aggregate_type": "order", "aggregate_id": "4", "schema_version": "2", "traceparent": TRACE}
    members |= {"attempt": 2, "max_attempts": 3, "headers": {"Tenant": "café"}}
    with connect(None, listeners) as (child, _):
        child.event(1, created_at="2027-01-02T03:04:05.123456789Z", **members)
        assert child.reply()["outcome"] == "done"
    created = datetime(2027, 1, 2, 3, 4, 5, 123456, UTC)
    expected = EventContext(listener="view", id="e1", type="T", key="k", created_at=created, **members)
    assert seen == [{}, expected, TRACE.split("-")[1]]
