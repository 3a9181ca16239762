"""Databases of the tests and the benchmark, on the servers of scripts/servers."""

import os
import secrets
import subprocess
from contextlib import contextmanager
from dataclasses import dataclass
from urllib.parse import unquote, urlsplit

import psycopg
import pymysql


@dataclass
class Database:
    server: str
    url: str

    @property
    def parts(self):
        u = urlsplit(self.url)
        password = unquote(u.password or "")
        return {"host": u.hostname, "port": u.port, "user": u.username, "password": password, "database": u.path[1:]}

    def connect(self, **options):
        if self.server == "postgres":
            return psycopg.connect(self.url, **options)
        return pymysql.connect(**self.parts, **options)

    def sqlalchemy_url(self, driver):
        scheme = "postgresql" if self.server == "postgres" else "mysql"
        return urlsplit(self.url)._replace(scheme=f"{scheme}+{driver}", query="").geturl()

    def django_settings(self):
        pymysql.install_as_MySQLdb()
        settings = {name.upper(): value for name, value in self.parts.items()}
        engine = "postgresql" if self.server == "postgres" else "mysql"
        return settings | {"ENGINE": f"django.db.backends.{engine}", "NAME": settings["DATABASE"]}

    def run(self, *statements):
        """Run statements on a connection of their own, and return the rows of the last."""
        with self.connect(autocommit=True) as conn, conn.cursor() as cursor:
            for statement in statements:
                cursor.execute(statement)
            return [tuple(row) for row in cursor.fetchall()] if cursor.description else []

    def migrate(self, *args):
        subprocess.run(
            [os.environ["OUTRIDER_BIN"], "migrate", "up", "--db", self.url, *args],
            check=True,
            stdout=subprocess.DEVNULL,
        )


def server_url(server):
    return os.environ.get(f"OUTRIDER_TEST_{server.upper()}")


@contextmanager
def new_database(server):
    admin, name = Database(server, server_url(server)), f"python_{secrets.token_hex(6)}"
    admin.run(f"create database {name}")
    try:
        yield Database(server, urlsplit(admin.url)._replace(path=f"/{name}").geturl())
    finally:
        admin.run(f"drop database {name}" + (" with (force)" if server == "postgres" else ""))
