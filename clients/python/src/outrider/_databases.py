"""The child's database URL, from what the application has."""

import re
from collections.abc import Mapping
from typing import Any
from urllib.parse import quote, urlencode

from ._errors import ConfigurationError

# These parameters of Django's drivers affect neither the server, the login, the tables nor TLS.
_POSTGRES_TUNING = re.compile("client_encoding|context|cursor_factory|keepalives.*|prepare_threshold|tcp_user_timeout")
_MYSQL_TUNING = re.compile(
    "autocommit|binary_prefix|charset|client_flag|collation|compress|conv|cursorclass|local_infile|max_allowed_packet"
    "|multi_statements|program_name|(connect|read|write)_timeout|sql_mode|use_unicode"
)


def _has_type(value: object, package: str, *names: str) -> bool:
    """Like isinstance, without importing the package."""
    return any(t.__module__.partition(".")[0] == package and t.__name__ in names for t in type(value).__mro__)


def is_django(database: object) -> bool:
    return _has_type(database, "django", "BaseDatabaseWrapper", "ConnectionProxy")


def database_url(database: Any) -> str:
    if isinstance(database, str):
        return database
    if is_django(database):
        if database.vendor not in ("postgresql", "mysql"):
            raise ConfigurationError(f"{database.vendor} is not supported; use PostgreSQL or MySQL")
        given = {name: value for name, value in database.get_connection_params().items() if value is not None}
        if database.vendor == "mysql":
            return _django_mysql(given, pymysql=database.Database.__name__ == "pymysql")
        return _django_postgres(given, database.settings_dict["OPTIONS"].get("assume_role"))
    if _has_type(database, "sqlalchemy", "URL"):  # its own rendering hides the password, or leaves spaces in it
        parts = database.translate_connect_args(username="user", database="dbname")
        return _url(database.drivername, parts | dict(database.query))
    if type(database).__module__.startswith("pydantic") and hasattr(database, "unicode_string"):
        return str(database)
    raise ConfigurationError(
        "the database must be a URL (a string, or an object of SQLAlchemy or Pydantic) or django.db.connection, "
        f"not {type(database).__name__}"
    )


def _url(scheme: str, parameters: Mapping[str, object]) -> str:
    """Return a URL for libpq's names of the login, the address and the database. Other names go into the query."""
    query = {name: value if isinstance(value, tuple) else str(value) for name, value in parameters.items()}
    user, password, name = (quote(str(query.pop(key, "")), safe="") for key in ("user", "password", "dbname"))
    login = f"{user}:{password}".removesuffix(":") + "@" if user or password else ""
    address = ""
    if re.fullmatch(r"[\w.-]+|[\da-fA-F:.]+", str(query.get("host", ""))):  # not a socket or a list
        host = query.pop("host")
        address = (f"[{host}]" if ":" in host else f"{host}") + f":{query.pop('port', '')}".removesuffix(":")
    return f"{scheme}://{login}{address}/{name}?{urlencode(query, doseq=True, quote_via=quote)}".removesuffix("?")


def _django_postgres(given: dict[str, Any], role: str | None) -> str:
    """The child has libpq's defaults, and refuses a parameter that it does not know."""
    kept = {name: value for name, value in given.items() if not _POSTGRES_TUNING.fullmatch(name)}
    if kept.get("gssencmode") in ("disable", "prefer"):
        del kept["gssencmode"]
    return _url("postgres", kept | ({"role": role} if role else {}))


def _django_mysql(given: dict[str, Any], *, pymysql: bool) -> str:
    rest = {name: value for name, value in given.items() if not _MYSQL_TUNING.fullmatch(name)}
    if not re.search(r"(?i)\b(use|role)\b", rest.get("init_command", "")):
        rest.pop("init_command", None)
    names = {"user": "user", "password": "password", "database": "dbname", "port": "port", "unix_socket": "socket"}
    kept = {new: rest.pop(old) for old, new in names.items() if old in rest} | _take_mysql_tls(rest, pymysql=pymysql)
    kept["host"] = rest.pop("host", "localhost")
    if rest:
        raise ConfigurationError(
            f"Outrider cannot apply {', '.join(sorted(rest))} of the database's OPTIONS; pass a URL instead"
        )
    if kept["host"] == "localhost" and "socket" not in kept and not pymysql:
        raise ConfigurationError(
            "with an empty HOST or localhost, mysqlclient uses a socket that Outrider cannot find; "
            "set HOST to the socket's path, or to 127.0.0.1"
        )
    return _url("mysql", kept)


def _take_mysql_tls(rest: dict[str, Any], *, pymysql: bool) -> dict[str, Any]:
    """Remove the TLS options that the child can follow, and return parameters that are at least as strict."""
    nested = dict(rest.pop("ssl")) if isinstance(rest.get("ssl"), Mapping) else {}
    required = bool(nested)
    checks_host = nested.pop("check_hostname", pymysql and "ca" in nested)
    checks_host = rest.pop("ssl_verify_identity", False) or checks_host
    checks_ca = rest.pop("ssl_verify_cert", False)
    files = {name: rest.pop(f"ssl_{name}", nested.pop(name, None)) for name in ("ca", "cert", "key")}
    parameters = {f"ssl-{name}": path for name, path in files.items() if path}
    rest |= {f"ssl.{name}": value for name, value in nested.items()}
    if rest.pop("ssl_disabled", False):
        return {"ssl-mode": "DISABLED"}
    if checks_host:
        mode = "VERIFY_IDENTITY"
    elif checks_ca or files["ca"]:
        mode = "VERIFY_CA"
    else:
        mode = "REQUIRED" if required or parameters else "PREFERRED"
    return parameters | {"ssl-mode": rest.pop("ssl_mode", mode)}
