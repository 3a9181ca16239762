"""Listeners: their registration, and their delivery with the outrider binary."""

import asyncio
import threading
import time
from dataclasses import dataclass
from queue import SimpleQueue

import pydantic
import pytest

import outrider
from conftest import empty_database
from outrider import ConfigurationError, Event, EventContext, Fail, Listeners, OutriderError, TaskRequest
from outrider._event_dispatcher import EventDispatcher
from outrider.testing import Delivery
from servers import new_database
from test_channel import PATIENCE
from test_delivery import commit
from test_embedded import record_children


@dataclass
class Placed:
    n: int


class Paid(pydantic.BaseModel):
    n: int


class Cart:
    @dataclass
    class Placed:
        n: int


type Change = Placed | Paid


@pytest.fixture(params=["postgres", "mysql"])
def database(request, databases, monkeypatch, tmp_path):
    """A database without tables."""
    monkeypatch.setenv("TMPDIR", str(tmp_path))  # for the launcher
    with new_database(empty_database(databases, request.param).server) as database:
        yield database


@pytest.fixture
def config(tmp_path):
    (tmp_path / "outrider.yaml").write_text("destinations: [{name: view, retry: {base: 10ms, cap: 10ms}}]")
    return tmp_path / "outrider.yaml"


def placed(payload: Placed): ...
def changed(event: EventContext, payload: Change): ...
def cart_placed(payload: Cart.Placed): ...
def untyped(payload: dict): ...
def for_task(payload: Placed, task: TaskRequest): ...


def test_types_come_from_classes_or_names():
    listeners = Listeners()
    listeners.register("view", from_="earliest")(changed)
    listeners.register("view", types=["order.shipped"], from_="now")(placed)
    listeners.register("audit", types="*", from_="now")(untyped)
    listeners.register("audit")(placed)
    assert listeners._settings() == [
        {
            "name": "view",
            "types": ["Paid", "Placed", "order.shipped"],
            "type_from": [
                {"types": ["Paid", "Placed"], "from": "earliest"},
                {"types": ["order.shipped"], "from": "now"},
            ],
        },
        {"name": "audit", "types": [], "type_from": [{"types": [], "from": "now"}]},
    ]


@pytest.mark.parametrize(
    ("name", "options", "function", "problem"),
    [
        (placed, {}, placed, "name the listener"),
        ("view", {}, untyped, "selects no events"),
        ("view", {"types": []}, untyped, "types must"),
        ("view", {"types": [Placed]}, untyped, "types must"),
        ("view", {}, changed, "already has a function for the type 'Placed'"),
        ("view", {"types": "order.*"}, untyped, "has a wildcard"),
        ("view", {"types": ["*", "*.paid"]}, untyped, "has a wildcard"),
        ("carts", {}, cart_placed, r"Cart\.Placed and .*\.Placed of the listener 'view' both select"),
        ("view", {"from_": "latest"}, placed, "from_ must"),
        ("other", {}, for_task, "nor an EventContext"),
    ],
)
def test_wrong_registration_is_refused(name, options, function, problem):
    listeners = Listeners()
    listeners.register("view", from_="now")(placed)
    with pytest.raises(ConfigurationError, match=problem):
        listeners.register(name, **options)(function)


def test_named_types_can_share_a_class_name():
    listeners = Listeners()
    listeners.register("view")(placed)
    listeners.register("carts", types="Placed")(cart_placed)
    assert [listener["types"] for listener in listeners._settings()] == [["Placed"], ["Placed"]]


def test_listener_must_receive_the_subclasses_of_its_class(database):
    listeners, seen = Listeners(), []

    class Shipment(pydantic.BaseModel):
        n: int

    def receive(shipment):
        seen.append(type(shipment))

    receive.__annotations__ = {"shipment": Shipment}
    listeners.register("view")(receive)

    class Express(Shipment): ...

    with (
        pytest.raises(ConfigurationError, match=r"Shipment \| Express"),
        outrider.run(database.url, listeners=listeners, create_tables=True),
    ):
        pass

    listeners = Listeners()
    listeners.register("plain", types="Shipment")(receive)
    receive.__annotations__ = {"shipment": Shipment | Express}
    listeners.register("view")(receive)
    with Delivery(database.url, listeners=listeners) as delivery:
        commit(database, Event("order", 1, "Express", Express(n=1)))
        delivery.wait()
    assert seen == [Express]


def test_registration_after_the_start_is_refused(database):
    tasks, listeners = outrider.Tasks(), Listeners()
    tasks.handler("Charge")(untyped)
    listeners.register("view")(placed)
    late = [
        lambda: listeners.register("view", types="Paid")(untyped),
        lambda: listeners.register("mail")(placed),
        lambda: tasks.on_failed("Charge")(lambda: None),
        lambda: tasks.handler("Tick", cron="* * * * *")(untyped),
    ]
    with outrider.run(database.url, tasks, listeners=listeners, create_tables=True):
        for register in late:
            with pytest.raises(ConfigurationError, match="already started"):
                register()
    for register in late:
        register()
    assert [listener["types"] for listener in listeners._settings()] == [["Paid", "Placed"], ["Placed"]]


def test_added_type_needs_its_own_from_and_gets_the_events_that_were_excluded(database):
    seen = SimpleQueue()

    def on_placed(change: Placed):
        seen.put(change)

    def on_paid(change: Paid):
        seen.put(change)

    def release(*added):
        listeners = Listeners()
        listeners.register("view", from_="earliest")(on_placed)
        for options in added:
            listeners.register("view", **options)(on_paid)
        return outrider.run(database.url, listeners=listeners, create_tables=True)

    with release():
        commit(database, Event("order", 1, "Paid", Paid(n=1)), Event("order", 1, "Placed", Placed(2)))
        assert seen.get(timeout=PATIENCE) == Placed(2)
    with pytest.raises(OutriderError, match=r'(?s)Paid.*from_="earliest"'), release({}):
        pass
    with release({"from_": "earliest"}):
        assert seen.get(timeout=PATIENCE) == Paid(n=1)


def test_keys_stay_in_order_despite_failures(database, config):
    listeners, seen = Listeners(), SimpleQueue()

    def apply(change, event):
        if change.n % 3 == 0 and event.attempt == 1:
            raise RuntimeError("not yet")
        seen.put((event.key, type(change), change.n))

    @listeners.register("view")
    def on_placed(change: Placed, event: EventContext):
        apply(change, event)

    @listeners.register("view")
    async def on_paid(change: Paid, event: EventContext):
        apply(change, event)

    sent = [(key, (Placed, Paid)[n % 2], n) for n in range(6) for key in "abc"]
    with outrider.run(database.url, listeners=listeners, create_tables=True, config=config):
        commit(database, Event("order", "a", "Other"), *(Event("order", k, c.__name__, c(n=n)) for k, c, n in sent))
        received = [seen.get(timeout=PATIENCE) for _ in sent]
    assert sorted(received, key=lambda item: item[0]) == sorted(sent, key=lambda item: item[0])


def test_key_waits_for_a_function_whose_child_was_killed(database, config, monkeypatch):
    listeners, steps, release = Listeners(), SimpleQueue(), threading.Event()
    children, admit = record_children(monkeypatch), EventDispatcher.admit

    def release_after_refusal(*args):
        answer = admit(*args)
        if getattr(answer, "outcome", None) == "running":
            release.set()
        return answer

    @listeners.register("view")
    def listen(change: Placed, event: EventContext):
        steps.put(f"start {change.n}")
        release.wait(PATIENCE)
        steps.put(f"end {change.n}, canceled={event.canceled}")

    monkeypatch.setattr(EventDispatcher, "admit", release_after_refusal)
    with outrider.run(database.url, listeners=listeners, create_tables=True, config=config):
        commit(database, *(Event("order", 1, "Placed", Placed(n)) for n in (1, 2)))
        assert steps.get(timeout=PATIENCE) == "start 1"
        children[0].kill()
        expected = ["end 1, canceled=True", "start 1", "end 1, canceled=False", "start 2"]
        assert [steps.get(timeout=PATIENCE) for _ in expected] == expected
    assert release.is_set()


async def test_stop_interrupts_without_an_attempt_and_a_new_listener_needs_from(database):
    listeners, attempts, ended = Listeners(), SimpleQueue(), threading.Semaphore(0)

    @listeners.register("view")
    async def on_loop(_: Placed, event: EventContext):
        attempts.put(event.attempt)
        try:
            await asyncio.Event().wait()
        finally:
            ended.release()

    @listeners.register("view")
    def in_thread(_: Paid, event: EventContext):
        attempts.put(event.attempt)
        while not event.canceled:
            time.sleep(0.001)
        ended.release()
        raise RuntimeError("stopped")

    for is_first in True, False:
        async with outrider.run(database.url, listeners=listeners, create_tables=True, shutdown_wait=0.05):
            if is_first:
                commit(database, Event("order", 1, "Placed", Placed(1)), Event("order", 2, "Paid", Paid(n=1)))
            assert [await asyncio.to_thread(attempts.get, timeout=PATIENCE) for _ in range(2)] == [1, 1]
        assert [await asyncio.to_thread(ended.acquire, timeout=PATIENCE) for _ in range(2)] == [True, True]

    listeners.register("mail")(placed)
    with pytest.raises(OutriderError, match=r'(?s)from_="earliest".*from_="now"'):
        async with outrider.run(database.url, listeners=listeners, create_tables=True):
            pass


def test_delivery_runs_listeners_and_reports_their_failures(database, caplog):
    listeners, seen = Listeners(), []

    @listeners.register("view")
    async def view(change: Change):
        seen.append(change)

    @listeners.register("mail", types="*")
    def mail(payload):
        if payload["n"] == 3:
            raise Fail("no address")

    with Delivery(database.url, listeners=listeners) as delivery, outrider.run("unused", listeners=listeners):
        commit(database, Event("order", 1, "Placed", Placed(1)), Event("order", 1, "Paid", Paid(n=2)))
        delivery.wait()
        assert (seen, len(delivery.events)) == ([Placed(1), Paid(n=2)], 2)
        commit(database, Event("order", 1, "Other", {"n": 3}))
        with pytest.raises(AssertionError, match="no address"):
            delivery.wait()
        assert "pass them to Delivery" not in caplog.text
        with outrider.run("unused", listeners=Listeners()):
            assert "pass them to Delivery" in caplog.text
