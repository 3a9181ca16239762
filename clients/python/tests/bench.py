"""Prints the client's enqueue rate relative to a hand-written INSERT, with one event per committed transaction."""

import argparse
import json
import statistics
import time

from outrider import Event, Outbox
from servers import new_database

INSERT = "INSERT INTO outbox_events (aggregate_type, aggregate_id, event_type, payload) VALUES (%s, %s, %s, %s)"
outbox = Outbox()


def by_hand(conn, n):
    conn.cursor().execute(INSERT, ("order", str(n), "OrderPlaced", json.dumps({"id": n, "customer": "acme"}).encode()))


def with_client(conn, n):
    outbox.add(conn, Event("order", n, "OrderPlaced", {"id": n, "customer": "acme"}))


def rate(enqueue, conn, transactions):
    start = time.perf_counter()
    for n in range(transactions):
        enqueue(conn, n)
        conn.commit()
    return transactions / (time.perf_counter() - start)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--pairs", type=int, default=21)
    parser.add_argument("--transactions", type=int, default=300, help="in each half of a pair")
    args = parser.parse_args()
    for server, driver in (("postgres", "psycopg"), ("mysql", "PyMySQL")):
        with new_database(server) as database, database.connect() as conn:
            database.migrate()
            rates = {by_hand: [], with_client: []}
            for enqueue in rates:
                rate(enqueue, conn, 20)  # psycopg prepares a statement after five uses
            for pair in range(args.pairs):
                for enqueue in reversed(rates) if pair % 2 else rates:
                    rates[enqueue].append(rate(enqueue, conn, args.transactions))
        ratios = [client / hand for hand, client in zip(*rates.values(), strict=True)]
        hand, client = map(statistics.median, rates.values())
        print(
            f"{server} ({driver}): hand-written {hand:.0f}/s, client {client:.0f}/s, "
            f"median ratio {statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f}, {args.pairs} pairs)"
        )


if __name__ == "__main__":
    main()
