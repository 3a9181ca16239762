"""One interface to every supported driver, so that each database test runs on all of them."""

import inspect
import os
from contextlib import asynccontextmanager

import psycopg
import pymysql
from django.db import connections, transaction
from sqlalchemy import NullPool, create_engine, text
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session

from outrider import AsyncInbox, AsyncOutbox, Inbox, Outbox, testing


async def done(result):
    return await result if inspect.isawaitable(result) else result


class Backend:
    is_async = False

    def __init__(self, database, driver=None, orm=False):
        self.database, self.driver, self.orm = database, driver, orm
        self.Outbox, self.Inbox = (AsyncOutbox, AsyncInbox) if self.is_async else (Outbox, Inbox)
        self.read_events = testing.read_events_async if self.is_async else testing.read_events
        self.read_tasks = testing.read_tasks_async if self.is_async else testing.read_tasks

    def execute(self, tx, sql):
        return tx.cursor().execute(sql)


class Psycopg(Backend):
    @asynccontextmanager
    async def begin(self, autocommit=False):
        with self.database.connect(autocommit=autocommit, row_factory=psycopg.rows.dict_row) as conn:
            yield conn


class AsyncPsycopg(Backend):
    is_async = True

    @asynccontextmanager
    async def begin(self, autocommit=False):
        async with await psycopg.AsyncConnection.connect(self.database.url, autocommit=autocommit) as conn:
            yield conn


class PyMySQL(Backend):
    @asynccontextmanager
    async def begin(self, autocommit=False):
        with self.database.connect(autocommit=autocommit, cursorclass=pymysql.cursors.DictCursor) as conn:
            yield conn
            conn.commit()


class Django(Backend):
    @asynccontextmanager
    async def begin(self, autocommit=False):
        alias = self.database.server
        if autocommit:
            yield connections[alias]
        else:
            with transaction.atomic(using=alias):
                yield connections[alias]


class SQLAlchemy(Backend):
    def engine(self, autocommit=False):
        create = create_async_engine if self.is_async else create_engine
        options = {"isolation_level": "AUTOCOMMIT"} if autocommit else {}
        return create(self.database.sqlalchemy_url(self.driver), poolclass=NullPool, **options)

    @asynccontextmanager
    async def begin(self, autocommit=False):
        engine = self.engine(autocommit)
        with Session(engine, autoflush=False) if self.orm else engine.connect() as tx, tx.begin():
            yield tx

    def execute(self, tx, sql):
        return tx.execute(text(sql))


class AsyncSQLAlchemy(SQLAlchemy):
    is_async = True

    @asynccontextmanager
    async def begin(self, autocommit=False):
        engine = self.engine(autocommit)
        async with AsyncSession(engine, autoflush=False) if self.orm else engine.connect() as tx, tx.begin():
            yield tx


# The server, the class and its arguments.
BACKENDS = {
    "psycopg": ("postgres", Psycopg),
    "psycopg-async": ("postgres", AsyncPsycopg),
    "pymysql": ("mysql", PyMySQL),
    "pymysql-mariadb": ("mariadb", PyMySQL),
    "django-postgres": ("postgres", Django),
    "django-mysql": ("mysql", Django),
    "connection-psycopg": ("postgres", SQLAlchemy, "psycopg"),
    "connection-pymysql": ("mysql", SQLAlchemy, "pymysql"),
    "session-psycopg": ("postgres", SQLAlchemy, "psycopg", True),
    "session-pymysql": ("mysql", SQLAlchemy, "pymysql", True),
    "connection-asyncpg": ("postgres", AsyncSQLAlchemy, "asyncpg"),
    "connection-aiomysql": ("mysql", AsyncSQLAlchemy, "aiomysql"),
    "connection-asyncmy": ("mysql", AsyncSQLAlchemy, "asyncmy"),
    "connection-psycopg-async": ("postgres", AsyncSQLAlchemy, "psycopg"),
    "session-psycopg-async": ("postgres", AsyncSQLAlchemy, "psycopg", True),
    "session-asyncpg": ("postgres", AsyncSQLAlchemy, "asyncpg", True),
    "session-aiomysql": ("mysql", AsyncSQLAlchemy, "aiomysql", True),
}
# The short form runs one variant of psycopg, Django and SQLAlchemy.
SHORT_FORM = ["psycopg", "django-mysql", "session-asyncpg"]
SELECTED = list(BACKENDS) if os.environ.get("OUTRIDER_TEST_FULL") else SHORT_FORM
SESSIONS = [name for name in SELECTED if name.startswith("session")]
ASYNC = [name for name in SELECTED if BACKENDS[name][1].is_async]
