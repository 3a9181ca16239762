"""The shared vectors for statements, limits, IDs, the inbox and signatures. test_tasks.py has the responses."""

import json
import re
import time
from dataclasses import asdict
from datetime import datetime, timedelta

import pytest

from outrider import (
    BatchClosedError,
    BatchExistsError,
    BatchStatus,
    ConfigurationError,
    Event,
    Inbox,
    Limits,
    Outbox,
    SignatureError,
    Task,
    Tasks,
    UniqueKeyTakenError,
    ValidationError,
    WebhookVerifier,
    new_id,
)
from outrider._drivers.base import Driver
from outrider._failures import parse_failure
from outrider._ids import IdSource, parse_id
from outrider._signatures import Keys, wire_headers
from outrider._sql import Syntax
from vectors import cases, load, snake


class Recorder(Driver):
    def __init__(self, config, affected=1):
        self.syntax = Syntax.MYSQL if config["dialect"] == "mysql" else Syntax.POSTGRES
        self.affected, self.statements = affected, []

    def require_transaction(self):
        pass

    def execute(self, sql, args):
        if "SAVEPOINT" not in sql:
            self.statements.append((sql, list(args)))
        return self.affected

    def query(self, sql: str, args: object = ()) -> list[tuple[int, int]]:
        assert " unique_now = " in sql or "count(*)" in sql
        return []


@pytest.fixture(autouse=True)
def _accept_recorders(monkeypatch):
    monkeypatch.setattr("outrider._drivers.driver", lambda tx: tx)


def outbox_for(config):
    limits = {snake(k): None if v == -1 else v for k, v in config.items() if k.startswith("max")}
    return Outbox(schema=config.get("schema"), payload_column=config.get("payload", "bytea"), limits=Limits(**limits))


def message(kind, members):
    values = {snake(name): value for name, value in members.items()}
    if "delay_micros" in values:
        values["delay"] = timedelta(microseconds=values.pop("delay_micros"))
    if "available_at" in values:
        values["available_at"] = datetime.fromisoformat(values["available_at"])
    return kind(**values)


def enqueue(case, tx):
    outbox = outbox_for(case["config"])
    if "tasks" in case:
        outbox.add_tasks(tx, [message(Task, m) for m in case["tasks"]])
    else:
        outbox.add_all(tx, [message(Event, m) for m in case["events"]])


def with_format_placeholders(sql):
    return re.sub(r"\$\d+|\?", "%s", sql.replace("%", "%%"))


def assert_arguments(args, wanted):
    for actual, expected in zip(args, wanted, strict=True):
        if not isinstance(expected, dict):
            assert actual == expected
        elif "json" in expected:
            assert json.loads(actual) == expected["json"]
        else:
            assert actual == datetime.fromisoformat(expected["time"])


@cases("statements", "cases")
def test_statement(case):
    tx = Recorder(case["config"])
    enqueue(case, tx)
    [(sql, args)] = tx.statements
    assert sql == with_format_placeholders(case["sql"])
    assert_arguments(args, case["args"])
    if tx.syntax is Syntax.POSTGRES:
        tx.syntax = Syntax.POSTGRES_NUMBERED
        enqueue(case, tx)
        assert tx.statements[1][0] == case["sql"]


class Script(Recorder):
    def __init__(self, case):
        super().__init__(case["config"])
        self.rest = list(case["statements"])

    def execute(self, sql, args):
        expected = self.rest.pop(0)
        assert sql == with_format_placeholders(expected["sql"])
        assert_arguments(args, expected["args"])
        return expected["rows"] if "rows" in expected else expected["result"]

    def query(self, sql, args=()):
        result = self.execute(sql, args)
        return [(result,)] if isinstance(result, int) else result or []


@cases("batches", "cases")
def test_batch(case, monkeypatch):
    monkeypatch.setattr("outrider._outbox.driver", lambda tx: tx)
    tx, outbox, name = Script(case), outbox_for(case["config"]), case["batch"]
    members = [message(Task, member) for member in case.get("members", [])]
    then = message(Task, case["then"]) if "then" in case else None
    call = {
        "add": lambda: outbox.add_batch(tx, name, members, then=then, parent=case.get("parent")),
        "addTo": lambda: outbox.add_to_batch(tx, name, members),
        "enqueue": lambda: outbox.add_tasks(tx, members),
        "find": lambda: outbox.find_batch(tx, name),
        "cancel": lambda: outbox.cancel_batch(tx, name),
    }[case["call"]]
    errors = {"exists": BatchExistsError, "closed": BatchClosedError, "uniqueTaken": UniqueKeyTakenError}
    if "returns" in case:
        wanted = case["returns"]
        assert call() == (message(BatchStatus, wanted) if isinstance(wanted, dict) else wanted)
    else:
        with pytest.raises(errors.get(case.get("error"), ValidationError), match=snake(case.get("refused", "batch"))):
            call()
    assert not tx.rest


@cases("batches", "failures")
def test_failure(case):
    failure, names = parse_failure(case["header"]), {"unique_key": "key", "error_class": "class"}
    assert (failure and {names.get(k, k): v for k, v in asdict(failure).items() if v is not None}) == case["failure"]


@cases("statements", "changes")
def test_change(case):
    tx, outbox, task = Script(case), outbox_for(case["config"]), message(Task, case["task"])
    call = {
        "cancel": lambda: outbox.cancel_task(tx, task.type, task.unique_key),
        "stop": lambda: outbox.stop_task_by_key(tx, task.type, task.unique_key),
        "stopById": lambda: outbox.stop_task(tx, task.id),
        "move": lambda: outbox.move_task(
            tx, task.type, task.unique_key, delay=task.delay, available_at=task.available_at
        ),
        "replace": lambda: outbox.replace_task(tx, task),
    }[case["call"]]
    if "refused" in case:
        with pytest.raises(ValidationError, match=snake(case["refused"])):
            call()
    else:
        assert call() is case["returns"]
    assert not tx.rest


@cases("statements", "lookups")
def test_lookup(case, monkeypatch):
    monkeypatch.setattr("outrider._outbox.driver", lambda db: db)
    db, outbox, task = Script(case), outbox_for(case["config"]), case["task"]
    if "refused" in case:
        with pytest.raises(ValidationError, match=snake(case["refused"])):
            outbox.find_task_by_key(db, task["type"], task["uniqueKey"])
    elif "id" in task:
        assert outbox.find_task(db, task["id"]) is None
    else:
        assert outbox.find_task_by_key(db, task["type"], task["uniqueKey"]) is None
    assert not db.rest


@cases("statements", "splits")
def test_split(case):
    tx = Recorder(case["config"])
    outbox_for(case["config"]).add_all(tx, [message(Event, case["event"])] * case["count"])
    assert [sql.count("), (") + 1 for sql, _ in tx.statements] == case["rows"]


@cases("statements", "added")
def test_added(case):
    tasks = [Task("T", unique_key=i) for i in range(case["tasks"])]
    assert Outbox().add_tasks(Recorder(case, case["rowsAffected"]), tasks) == case["added"]


@cases("limits", "cases")
def test_limit(case):
    tx, refused = Recorder(case["config"]), case["refused"]
    if refused is None:
        enqueue(case, tx)
        assert tx.statements
        return
    with pytest.raises(ValidationError) as caught:
        enqueue(case, tx)
    assert (caught.value.index, caught.value.field.partition("[")[0]) == (refused["index"], snake(refused["field"]))
    assert not tx.statements


@cases("limits", "configs")
def test_config(case):
    """Settings that depend on the dialect are checked at first use, because the connection determines it."""
    tx = Recorder(case["config"])
    if case["refused"]:
        with pytest.raises(ConfigurationError, match=snake(case["refused"])):
            outbox_for(case["config"]).add(tx, Event("a", 1, "T", {}))
    else:
        outbox_for(case["config"]).add(tx, Event("a", 1, "T", {}))
    assert len(tx.statements) == (0 if case["refused"] else 1)


def test_defaults_and_reserved_headers():
    vectors = load("limits")
    assert Limits() == Limits(**{snake(name): value for name, value in vectors["defaults"].items()})
    for name in vectors["reservedHeaders"]:
        with pytest.raises(ValidationError, match="reserved"):
            Outbox().add(None, Event("a", 1, "T", headers={name.upper(): "x"}))


def test_ids():
    vectors, source, ids = load("ids"), IdSource(), [new_id() for _ in range(5000)]
    assert ids == sorted(set(ids))
    assert all(re.match(vectors["pattern"], i) for i in ids)
    for step in vectors["sequence"]:
        assert source.next(step["unixMillis"] * 1_000_000).startswith(step["prefix"])
    for case in vectors["valid"]:
        assert parse_id(case["input"]) == case["id"]
    for text in vectors["invalid"]:
        with pytest.raises(ValidationError):
            parse_id(text)


@cases("inbox", "statements")
def test_inbox_statements(case):
    tx, inbox = Recorder(case["config"]), Inbox(schema=case["config"].get("schema"))
    inbox.once(tx, "c", "1", lambda: None)
    inbox.forget(tx, "c", "1")
    assert tx.statements == [(with_format_placeholders(case[name]), ["c", "1"]) for name in ("insert", "forget")]


@cases("inbox", "cases")
def test_inbox_key(case):
    tx = Recorder({"dialect": "postgres"})
    if case["refused"]:
        with pytest.raises(ValidationError, match=snake(case["refused"])):
            Inbox().once(tx, case["consumer"], case["eventId"], pytest.fail)
        assert not tx.statements
    else:
        assert Inbox().once(tx, case["consumer"], case["eventId"], lambda: None)


def check_signature(case, monkeypatch, verify):
    monkeypatch.setattr(time, "time", lambda: case["now"])
    headers = {name.title(): value.encode().decode("latin-1") for name, value in case["headers"].items()}
    if case["result"] == "valid":
        verify(headers)
    else:
        with pytest.raises(SignatureError, match=case["result"].replace("mismatch", "does not match")):
            verify(headers)


@cases("signatures", "tasks")
def test_task_signature(case, monkeypatch):
    check_signature(
        case, monkeypatch, lambda h: Keys(case["secrets"]).verify_task(wire_headers(h.items()), case["body"])
    )


@cases("signatures", "webhooks")
def test_webhook_signature(case, monkeypatch):
    check_signature(case, monkeypatch, lambda h: WebhookVerifier(case["secrets"]).verify(h, case["body"]))


@pytest.mark.parametrize("secrets", [*load("signatures")["invalidSecrets"], None, [], [None]])
def test_invalid_secret(secrets):
    for kind in (Tasks, WebhookVerifier):
        with pytest.raises(ConfigurationError, match="secret"):
            kind(secrets)
