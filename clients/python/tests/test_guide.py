"""Runs the code blocks of the guide."""

import base64
import hmac
import re
import sys
import time
from pathlib import Path
from types import ModuleType
from unittest.mock import Mock

import httpx
import pytest
from sqlalchemy.orm import Session

from outrider import Task
from outrider.testing import run_task
from test_outbox import Order
from test_tasks import KEY, SECRET


@pytest.mark.parametrize("db", ["session-psycopg"], indirect=True)
def test_guide(db, monkeypatch, capsys):
    monkeypatch.setenv("WEBHOOK_SECRET", SECRET)
    monkeypatch.setenv("OUTRIDER_DB", db.database.url)
    guide = {"__name__": __name__, "mailer": Mock(), "write_invoice": Mock(), "API_URL": "http://127.0.0.1/"}
    text = (Path(__file__).parents[3] / "docs/guides/python.md").read_text(encoding="utf-8")
    application, *blocks = re.findall(r"```python\n(.*?)```", text, re.DOTALL)
    monkeypatch.setitem(sys.modules, "app", ModuleType("app"))
    exec(application, vars(sys.modules["app"]))
    for block in blocks:
        exec(block, guide)

    now = str(int(time.time()))
    signature = base64.b64encode(hmac.digest(KEY, f"e1.{now}.[7]".encode(), "sha256")).decode()
    headers = {"Webhook-Id": "e1", "Webhook-Timestamp": now, "Webhook-Signature": f"v1,{signature}"}
    with Session(db.engine()) as session:
        for _ in range(2):
            guide["bill"](session, headers, b"[7]")
        order = Order(id=7, status="new")
        session.add(order)
        guide["test_payment"](session, order)
    guide["write_invoice"].assert_called_once_with(session, [7])
    guide["mailer"].send.assert_called_once()
    guide["test_signup"](capsys)

    for headers in ({"Retry-After": "7"}, {}):
        monkeypatch.setattr(httpx, "post", Mock(return_value=httpx.Response(429, headers=headers)))
        outcome = run_task(guide["tasks"], Task("Classify", {"url": "a"}))
        assert (outcome.kind, outcome.wait, outcome.retry_after_header) == ("defer", "type", headers.get("Retry-After"))
