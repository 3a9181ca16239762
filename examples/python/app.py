"""A shop that enqueues an event and a task with each order, and handles both exactly once."""

import os
from dataclasses import dataclass
from pathlib import Path

import psycopg
from flask import Flask, Response, request
from outrider import Event, Inbox, Outbox, SignatureError, Task, TaskRequest, Tasks, WebhookVerifier

DSN, SECRET = os.environ["OUTRIDER_DB"], os.environ["WEBHOOK_SECRET"]
INSERT_DOCUMENT = "insert into documents (kind, order_id, customer) values (%s, %s, %s)"

outbox, inbox, tasks, webhooks = Outbox(), Inbox(), Tasks(SECRET), WebhookVerifier(SECRET)
app = Flask(__name__)
app.config["MAX_CONTENT_LENGTH"] = 1 << 20
app.add_url_rule("/tasks", "tasks", lambda: tasks.wsgi, methods=["POST", "OPTIONS"])


@dataclass
class Order:
    id: int
    customer: str


@app.post("/orders")
def place_order() -> Response:
    customer = request.get_data(as_text=True)
    with psycopg.connect(DSN) as db:  # one transaction
        [(order_id,)] = db.execute("insert into orders (customer) values (%s) returning id", [customer])
        order = Order(order_id, customer)
        outbox.add(db, Event("order", order.id, "OrderPlaced", order))
        outbox.add_task(db, Task("WriteReceipt", order))
    return Response(status=204)


@tasks.handler("WriteReceipt")
def write_receipt(order: Order, task: TaskRequest) -> None:
    row = ["receipt", order.id, order.customer]
    with psycopg.connect(DSN) as db:
        inbox.once(db, "receipts", task.id, lambda: db.execute(INSERT_DOCUMENT, row))


@app.post("/events")
def write_invoice() -> Response:
    try:
        event = webhooks.verify(request.headers, request.get_data())
    except SignatureError as error:
        return Response(str(error), status=401, mimetype="text/plain")
    order = Order(**event.json())
    row = ["invoice", order.id, order.customer]
    with psycopg.connect(DSN) as db:
        inbox.once(db, "invoices", event.id, lambda: db.execute(INSERT_DOCUMENT, row))
    return Response(status=204)  # only after the commit


def create_tables() -> None:
    with psycopg.connect(DSN) as connection:
        connection.execute(Path(__file__).with_name("schema.sql").read_bytes())


if __name__ == "__main__":
    create_tables()
    app.run("127.0.0.1", int(os.environ.get("PORT", "8080")))
