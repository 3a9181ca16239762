"""A shop that enqueues an event and a task with each order, and handles both exactly once."""

import json
import os
from pathlib import Path

import psycopg
from flask import Flask, Response, request
from standardwebhooks.webhooks import Webhook, WebhookVerificationError

DSN = os.environ["OUTRIDER_DB"]
webhook = Webhook(os.environ["WEBHOOK_SECRET"])
app = Flask(__name__)
app.config["MAX_CONTENT_LENGTH"] = 1 << 20


@app.post("/orders")
def place_order() -> Response:
    customer = request.get_data(as_text=True)
    with psycopg.connect(DSN) as db:  # one transaction
        [(order_id,)] = db.execute("insert into orders (customer) values (%s) returning id", [customer])
        payload = json.dumps({"id": order_id, "customer": customer}).encode()
        db.execute(
            """insert into outbox_events (aggregate_type, aggregate_id, event_type, payload)
               values ('order', %s, 'OrderPlaced', %s)""",
            [str(order_id), payload],
        )
        db.execute("insert into outbox_tasks (task_type, payload) values ('WriteReceipt', %s)", [payload])
    return Response(status=204)


@app.post("/tasks/receipt", defaults={"kind": "receipt"}, endpoint="task")
@app.post("/events", defaults={"kind": "invoice"}, endpoint="event")
def write_once(kind: str) -> Response:
    """Verify a request from Outrider and write a document, unless the request is a duplicate."""
    try:
        order = webhook.verify(request.get_data(), dict(request.headers))
    except (WebhookVerificationError, ValueError):
        return Response(status=401)
    with psycopg.connect(DSN) as db:
        inbox = db.execute(
            "insert into inbox_events (consumer, event_id) values (%s, %s) on conflict do nothing",
            [kind, request.headers["webhook-id"]],
        )
        if inbox.rowcount == 1:
            db.execute(
                "insert into documents (kind, order_id, customer) values (%s, %s, %s)",
                [kind, order["id"], order["customer"]],
            )
    return Response(status=204)  # only after the commit


if __name__ == "__main__":
    with psycopg.connect(DSN) as connection:
        connection.execute(Path(__file__).with_name("schema.sql").read_bytes())
    app.run("127.0.0.1", int(os.environ.get("PORT", "8080")))
