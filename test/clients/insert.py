"""Execute one statement with psycopg. See program in clients_test.go."""

import re
import sys

import psycopg


def insert(dsn: str, statement: str, *params: str) -> None:
    with psycopg.connect(dsn) as connection:
        connection.execute(re.sub(r"\$\d", "%s", statement).encode(), params)


if __name__ == "__main__":
    insert(*sys.stdin.buffer.read().decode().split("\0"))
