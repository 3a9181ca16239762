"""Django's connections and other libraries' URL objects as the child's database."""

import secrets
import ssl
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pydantic
import pytest
import sqlalchemy
from asgiref.sync import async_to_sync
from django.db import connection as default
from django.db import connections, transaction
from django.db.utils import ConnectionHandler

import outrider
from conftest import empty_database
from outrider import ConfigurationError, Event, Outbox, OutriderError, Task, Tasks
from outrider._databases import database_url
from outrider.testing import Delivery, read_tasks
from servers import Database, new_database
from test_delivery import commit

PASSWORD = "p@ss w/o:r+d%41?#&='"


def wrapper(engine: str, **settings: object) -> Any:
    return ConnectionHandler({"default": {"ENGINE": f"django.db.backends.{engine}", **settings}})["default"]


@pytest.fixture(params=["postgres", "mysql"])
def database(request: pytest.FixtureRequest, databases: dict[str, Database]) -> Iterator[Database]:
    with new_database(empty_database(databases, request.param).server) as database:
        yield database


@pytest.fixture
def connection(database: Database) -> Iterator[Any]:
    """A connection as Django's test runner leaves it."""
    settings = database.django_settings() | {"TEST": {"NAME": database.parts["database"]}}
    connections["test"] = connection = ConnectionHandler({"default": {}, "test": settings})["test"]
    yield connection
    connection.close()
    del connections["test"]


def assert_delivers(given: object, database: Database, schema: str | None = None) -> None:
    with Delivery(given) as delivery:
        commit(database, Event("a", 1, "Sent"), schema=schema)
        delivery.wait()
    assert [event.type for event in delivery.events] == ["Sent"]


@pytest.mark.parametrize(
    ("settings", "url"),
    [
        ({}, "postgres:///shop"),
        ({"PORT": 5433, "USER": "a@b"}, "postgres://a%40b@/shop?port=5433"),
        ({"HOST": "/run/pg 1", "PASSWORD": "a/b"}, "postgres://:a%2Fb@/shop?host=%2Frun%2Fpg%201"),
        ({"HOST": "::1", "PORT": "1", "NAME": "a?b"}, "postgres://[::1]:1/a%3Fb"),
        ({"HOST": "a,b", "PORT": "1,2"}, "postgres:///shop?host=a%2Cb&port=1%2C2"),
        ({"NAME": "", "OPTIONS": {"service": "s", "sslcert": None}}, "postgres:///?service=s"),
        ({"OPTIONS": {"pool": True, "keepalives_idle": 5, "gssencmode": "disable"}}, "postgres:///shop"),
        (
            {"OPTIONS": {"sslmode": "verify-full", "sslrootcert": Path("ca.pem")}},
            "postgres:///shop?sslmode=verify-full&sslrootcert=ca.pem",
        ),
    ],
)
@pytest.mark.usefixtures("databases")
def test_postgres_settings(settings: dict[str, object], url: str) -> None:
    assert database_url(wrapper("postgresql", **{"NAME": "shop"} | settings)) == url


@pytest.mark.parametrize(
    ("driver", "options", "query"),
    [
        ("MySQLdb", {"init_command": "SET sql_mode='STRICT_ALL_TABLES'", "charset": "utf8"}, "ssl-mode=PREFERRED"),
        ("MySQLdb", {"unix_socket": "/s"}, "socket=%2Fs&ssl-mode=PREFERRED"),
        ("MySQLdb", {"ssl_mode": "REQUIRED"}, "ssl-mode=REQUIRED"),
        ("MySQLdb", {"ssl": {"ca": "a"}}, "ssl-ca=a&ssl-mode=VERIFY_CA"),
        ("MySQLdb", {"ssl": {"cert": "c", "key": "k"}}, "ssl-cert=c&ssl-key=k&ssl-mode=REQUIRED"),
        ("pymysql", {"ssl": {"ca": "a"}}, "ssl-ca=a&ssl-mode=VERIFY_IDENTITY"),
        ("pymysql", {"ssl": {"check_hostname": False}}, "ssl-mode=REQUIRED"),
        ("pymysql", {"ssl_ca": "a", "ssl_verify_identity": True}, "ssl-ca=a&ssl-mode=VERIFY_IDENTITY"),
        ("pymysql", {"ssl_verify_cert": True}, "ssl-mode=VERIFY_CA"),
        ("pymysql", {"ssl_disabled": True, "ssl_ca": "a"}, "ssl-mode=DISABLED"),
    ],
)
@pytest.mark.usefixtures("mysql")
def test_mysql_options(driver: str, options: dict[str, object], query: str) -> None:
    connection = wrapper("mysql", NAME="shop", HOST="db", OPTIONS=options)
    connection.Database = SimpleNamespace(__name__=driver)
    assert database_url(connection) == f"mysql://db/shop?{query}"


@pytest.mark.parametrize(
    ("engine", "options", "name"),
    [
        ("mysql", {"read_default_file": "my.cnf"}, "read_default_file"),
        ("mysql", {"init_command": "USE other"}, "init_command"),
        ("mysql", {"ssl": {"capath": "certs"}}, r"ssl\.capath"),
        ("mysql", {"ssl": ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)}, "apply ssl of"),
        ("mysql", {"host": "localhost"}, "set HOST"),
        ("postgresql", {"sslcrl": "list.pem"}, "sslcrl"),
        ("postgresql", {"hostaddr": "127.0.0.1"}, "hostaddr"),
        ("postgresql", {"gssencmode": "require"}, "gssencmode"),
        ("sqlite3", {}, "sqlite is not supported"),
    ],
)
@pytest.mark.usefixtures("mysql")
def test_other_option_is_refused_by_name(
    postgres: Database, engine: str, options: dict[str, object], name: str
) -> None:
    settings = postgres.django_settings() | {"OPTIONS": options}
    del settings["ENGINE"]
    connection = wrapper(engine, **settings)
    connection.Database = SimpleNamespace(__name__="MySQLdb")
    with pytest.raises(OutriderError, match=name), outrider.run(connection, to="log:"):
        pass


def test_password_with_special_characters(mysql: Database) -> None:
    user = f"python_{secrets.token_hex(6)}"
    mysql.run(f"""create user {user} identified by "{PASSWORD}" """, f"grant all on *.* to {user}")
    try:
        host, port, name = (mysql.parts[key] for key in ("host", "port", "database"))
        settings = {"NAME": name, "USER": user, "PASSWORD": PASSWORD, "HOST": host, "PORT": port}
        assert_delivers(wrapper("mysql", **settings, TEST={"NAME": name}), mysql)
        assert_delivers(sqlalchemy.URL.create("mysql+pymysql", user, PASSWORD, host, port, name), mysql)
    finally:
        mysql.run(f"drop user {user}")


def test_url_objects(postgres: Database) -> None:
    url = postgres.sqlalchemy_url("psycopg")
    assert_delivers(sqlalchemy.make_url(url).update_query_dict({"options": "-c search_path=public"}), postgres)
    assert_delivers(pydantic.TypeAdapter(pydantic.PostgresDsn).validate_python(url), postgres)
    url = "postgresql+psycopg://app:a%20b%40@db/shop"
    assert database_url(sqlalchemy.make_url(url)) == url
    assert database_url(pydantic.TypeAdapter(pydantic.PostgresDsn).validate_python(url)) == url


@pytest.mark.parametrize("given", [None, b"postgres://db/shop", {"NAME": "shop"}, pydantic.SecretStr("postgres://")])
def test_other_type_is_refused(given: object) -> None:
    for block in outrider.run(given, to="log:"), Delivery(given):
        with pytest.raises(ConfigurationError, match=f"must be a URL .* not {type(given).__name__}"), block:
            pass


@pytest.mark.parametrize("database", ["postgres"], indirect=True)
def test_search_path_and_role_are_followed(database: Database, connection: Any) -> None:
    role = "pg_database_owner"
    database.run(f"create schema app authorization {role}")
    connection.settings_dict["OPTIONS"] = {"options": "-c search_path=app", "assume_role": role}
    assert_delivers(connection, database, "app")
    assert database.run("select schemaname, tableowner from pg_tables where tablename = 'outbox_events'") == [
        ("app", role)
    ]


def test_delivery_reads_the_settings_late_and_leaves_no_rows(database: Database, connection: Any) -> None:
    tasks, seen, name = Tasks(), [], connection.settings_dict["NAME"]
    tasks.handler("T")(lambda payload: seen.append(payload))
    connection.settings_dict["NAME"] = "development"
    delivery = Delivery(connection, tasks)
    with pytest.raises(ConfigurationError, match="'development' is not Django's test database"), delivery:
        pass
    connection.settings_dict["NAME"] = name
    for payload in "first", "second":
        with delivery:
            with transaction.atomic(using="test"):
                Outbox().add_task(connection, Task("T", payload, unique_key="k", once=True))
            delivery.wait()
        assert read_tasks(Outbox(), connection) == []
        commit(database, Task("T", "of a test without Delivery"))
    assert seen == ["first", "second"]


@pytest.mark.usefixtures("postgres")
def test_delivery_is_refused_in_a_transaction() -> None:
    async def enter() -> None:
        async with Delivery(default):
            pass

    with transaction.atomic():
        with pytest.raises(ConfigurationError, match="use TransactionTestCase"), Delivery(default):
            pass
        with pytest.raises(ConfigurationError, match="use TransactionTestCase"):
            async_to_sync(enter)()


@pytest.mark.parametrize("database", ["mysql"], indirect=True)
def test_delivery_refuses_a_mysql_database_that_development_shares(connection: Any) -> None:
    with pytest.raises(ConfigurationError, match="no test copy"), Delivery(connection, schema="jobs"):
        pass
