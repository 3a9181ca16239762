"""What Delivery does for a Django connection."""

import os
import subprocess
from importlib import import_module
from typing import Any

from ._child import program
from ._errors import ConfigurationError, OutriderError


def check(connection: Any, schema: str | None) -> None:
    """Require a test database, outside a transaction. Call it in the test's thread."""
    if connection.in_atomic_block:
        raise ConfigurationError(
            "Delivery sees only committed rows, but this test is in a transaction; use TransactionTestCase "
            "instead of TestCase, or django_db(transaction=True) in pytest"
        )
    name = connection.settings_dict["NAME"] or ""
    if not name.startswith(connection.settings_dict["TEST"]["NAME"] or "test_"):
        raise ConfigurationError(
            f"{name!r} is not Django's test database; use Delivery in a TransactionTestCase whose databases "
            f"include {connection.alias!r}"
        )
    if connection.vendor == "mysql" and schema not in (None, name):
        raise ConfigurationError(
            f"Django makes no test copy of the MySQL database {schema!r}; in tests, give Outbox and Delivery no schema"
        )


async def check_async(connection: Any, schema: str | None) -> None:
    await import_module("asgiref.sync").sync_to_async(check)(connection, schema)


def empty_tables(url: str, schema: str | None) -> None:
    command = [program(), "migrate", "truncate", "--yes"]
    if schema and url.startswith("postgres"):
        command.append(f"--schema={schema}")
    # Outrider's other variables can select another database.
    env = {name: value for name, value in os.environ.items() if not name.startswith("OUTRIDER_")}
    done = subprocess.run(command, env=env | {"OUTRIDER_DB": url}, capture_output=True, encoding="utf-8", check=False)
    if done.returncode and "there are no tables to empty" not in done.stderr:
        raise OutriderError(f"cannot empty Outrider's tables\n{done.stderr}")
