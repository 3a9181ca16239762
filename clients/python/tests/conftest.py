import asyncio
import inspect
import os
from contextlib import ExitStack

import django
import pytest
from django.conf import settings
from django.db import connections

from backends import BACKENDS, SELECTED
from servers import new_database, server_url

TABLES = ("outbox_events", "outbox_tasks", "outbox_task_batches", "inbox_events", "orders")


@pytest.fixture(scope="session")
def databases():
    """Return a migrated database for each available server, and configure Django for them."""
    with ExitStack() as stack:
        found = {s: stack.enter_context(new_database(s)) for s in ("postgres", "mysql", "mariadb") if server_url(s)}
        for database in found.values():
            database.migrate("--set", "stream,tasks,inbox")
            database.run("create table orders (id int primary key, status varchar(20))")
        aliases = {server: db.django_settings() | {"ATOMIC_REQUESTS": True} for server, db in found.items()}
        settings.configure(
            DATABASES=aliases | {"default": dict(aliases.get("postgres", {}))},
            ALLOWED_HOSTS=["*"],
            SECRET_KEY="test",
            MIDDLEWARE=["django.middleware.csrf.CsrfViewMiddleware"],
        )
        django.setup()
        yield found
        connections.close_all()


def empty_database(databases, server):
    if server not in databases:
        required = os.environ.get("CI") or os.environ.get("OUTRIDER_TEST_REQUIRE")
        (pytest.fail if required else pytest.skip)(f"OUTRIDER_TEST_{server.upper()} is not set")
    databases[server].run(*(f"delete from {table}" for table in TABLES))
    return databases[server]


@pytest.fixture
def postgres(databases):
    return empty_database(databases, "postgres")


@pytest.fixture
def mysql(databases):
    return empty_database(databases, "mysql")


@pytest.fixture(params=SELECTED)
def db(request, databases):
    server, kind, *args = BACKENDS[request.param]
    return kind(empty_database(databases, server), *args)


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem):
    """Run async tests. Those on a synchronous backend get no event loop, because Django refuses to run in one."""
    test = pyfuncitem.obj
    if not inspect.iscoroutinefunction(test):
        return None
    arguments = {name: pyfuncitem.funcargs[name] for name in inspect.signature(test).parameters}
    if "db" in arguments and not arguments["db"].is_async:
        with pytest.raises(StopIteration):
            test(**arguments).send(None)
    else:
        asyncio.run(test(**arguments))
    return True
