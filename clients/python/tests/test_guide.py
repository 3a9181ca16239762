"""Runs the code blocks of the guide."""

import re
import sys
from pathlib import Path
from types import ModuleType
from unittest.mock import MagicMock, Mock

import pytest
from sqlalchemy.orm import Session

from outrider import Event
from outrider.testing import Delivery, assert_enqueued, read_tasks
from servers import new_database
from test_delivery import commit
from test_outbox import Order


@pytest.mark.parametrize("db", ["session-psycopg"], indirect=True)
def test_guide(db, monkeypatch, capsys):
    monkeypatch.setenv("DATABASE_URL", db.database.url)
    consumer = MagicMock()
    consumer.__iter__.return_value = [Mock(headers=[("id", b"e1")], value=b"[7]")] * 2
    monkeypatch.setitem(sys.modules, "kafka", Mock(KafkaConsumer=Mock(return_value=consumer)))
    text = (Path(__file__).parents[3] / "docs/guides/python.md").read_text(encoding="utf-8")
    # test/examples runs the files of the Django example.
    application, *blocks = re.findall(r"```python\n(?!# websites/)(.*?)```", text, re.DOTALL)
    monkeypatch.setitem(sys.modules, "app", ModuleType("app"))
    exec(application, vars(sys.modules["app"]))
    guide = vars(sys.modules["app"]) | {"write_invoice": Mock()}
    for block in blocks:
        exec(block, guide)

    with Session(db.engine()) as session:
        guide["bill"](session)
        order = Order(id=7, status="new")
        session.add(order)
        guide["pay"](session, order)
        assert_enqueued(read_tasks(guide["outbox"], session), "SendReceipt")
    guide["write_invoice"].assert_called_once_with(session, b"[7]")
    assert consumer.commit.call_count == 2
    guide["test_site"](capsys)

    with new_database("postgres") as database:
        guide["DSN"] = database.url
        database.migrate("--set", "inbox")
        database.run("create table order_view as select 7 as id, 0 as payments")
        with Delivery(database.url, listeners=guide["listeners"]) as delivery:
            commit(database, Event("order", 7, "OrderPaid", {"id": 7}))
            delivery.wait()
        assert database.run("select payments from order_view") == [(1,)]
