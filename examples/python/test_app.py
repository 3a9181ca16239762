import psycopg
from outrider.testing import Delivery, assert_enqueued

from app import DSN, app, create_tables, tasks


def test_order_gets_a_receipt() -> None:
    create_tables()
    with Delivery(DSN, tasks) as delivery, psycopg.connect(DSN) as db:
        app.test_client().post("/orders", data="acme")
        delivery.wait()
        order = assert_enqueued(delivery.events, "OrderPlaced").payload
        documents = db.execute("select kind, customer from documents where order_id = %s", [order["id"]])
        assert documents.fetchall() == [("receipt", "acme")]
