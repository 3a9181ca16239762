"""Decides whether a failed call to an API holds the task's type or uses an attempt."""

import logging
import re
from collections.abc import Iterator
from contextlib import suppress
from functools import cache
from typing import Any, overload
lazy from traceback import walk_tb

from ._handlers import Defer, Fail, HoldType, Retry, describe
from ._signatures import HeaderSource

_HOLDING_STATUSES = {401, 402, 403, 407, 429, 502, 503, 521, 522, 523, 525, 526, 529, 530}
_ACCOUNT_PROBLEMS = (  # Some APIs report these with status 400.
    "API usage limits",
    "credit balance is too low",
    "API_KEY_INVALID",
    "billing_hard_limit_reached",
    "billing_not_active",
)
# With these words, a status that otherwise concerns the account refuses one request: Stripe's declined card, and
# OpenRouter's moderation.
_REQUEST_REFUSALS = {402: "card_error", 403: "flagged_input"}

# Errors that occur only before a request is written, by package and class. The packages need not be installed.
_HTTPX_ERRORS = {"ConnectError", "ConnectTimeout", "PoolTimeout", "ProxyError"}
_UNSENT_ERRORS = {
    "builtins": {"ConnectionRefusedError"},
    "socket": {"gaierror"},
    "ssl": {"SSLCertVerificationError"},
    "httpx": _HTTPX_ERRORS,
    "httpx2": _HTTPX_ERRORS,
    "urllib3": {"ConnectTimeoutError", "EmptyPoolError"},
    "aiohttp": {"ClientConnectorError", "ConnectionTimeoutError"},
    "botocore": {"ConnectTimeoutError", "EndpointConnectionError", "ProxyConnectionError"},
}
# These errors have no response, but can occur after the request was written.
_TRANSPORT_ERRORS = {
    "builtins": {"OSError"},
    "http": {"HTTPException"},
    "httpx": {"TransportError"},
    "httpx2": {"TransportError"},
    "urllib3": {"HTTPError"},
    "aiohttp": {"ClientError"},
    "botocore": {"HTTPClientError"},
}
# These modules raise the same errors during and after a TLS handshake, so only the traceback distinguishes them.
_CONNECTING_MODULES = ("http.client", "urllib3.connection")

type _Response = tuple[int, HeaderSource | None, str | bytes | None]

_MAX_QUOTE = 500  # characters
_MAX_BODY = 64 << 10  # bytes that are read from an error of urllib
_QUERY = re.compile(r"""(/[^\s?"]*)\?[^\s"]+""")


@overload
def api_outcome(status: int, headers: HeaderSource | None = None, body: str | bytes | None = None, /) -> Exception: ...
@overload
def api_outcome(error: BaseException, /) -> BaseException: ...
def api_outcome(
    answer: int | BaseException, headers: HeaderSource | None = None, body: str | bytes | None = None, /
) -> BaseException:
    """Return the exception that a handler should raise after a failed call to an API.

    Pass the HTTP client's error, or the status, headers and body of a response that is not a success.
    Limits, outages, problems with the account, and failures before the request was sent yield HoldType.
    A declined card or a flagged input yields Fail.
    Anything else may have been paid for, and yields Retry, which uses an attempt.

    It recognizes the errors of httpx, requests, urllib3, urllib and aiohttp, and of the SDKs in the manual.
    A cancellation, and an outcome such as Fail, is returned unchanged.
    """
    if isinstance(answer, int):
        return _response_outcome(answer, headers, body)
    if not isinstance(answer, BaseException):
        raise TypeError(f"api_outcome takes an error, or a status, headers and body, not {type(answer).__name__}")
    if isinstance(answer, Retry | Defer | Fail) or not isinstance(answer, Exception):
        return answer
    for error in _causes(answer):
        if response := _response_of(error):
            return _response_outcome(*response)
        if _precedes_request(error):
            return HoldType(f"the API is unreachable: {_quote(describe(error))}")
    if not any(_is_instance(error, _TRANSPORT_ERRORS) for error in _causes(answer)):
        _warn_once(f"{type(answer).__module__}.{type(answer).__qualname__}")
    return Retry(f"the API call failed: {_quote(describe(answer))}")


@cache
def _warn_once(error_class: str) -> None:
    logging.getLogger("outrider").warning(
        "api_outcome does not recognize %s, so it uses an attempt even for a limit or an outage;"
        " if the error has a response, pass its status, headers and body instead",
        error_class,
    )


def _response_outcome(status: int, headers: HeaderSource | None, body: str | bytes | None) -> Exception:
    text = body.decode(errors="replace") if isinstance(body, bytes | bytearray) else body or ""
    message = f"the API answered {status:d}" + (f": {_quote(text)}" if text else "")
    refusal = _REQUEST_REFUSALS.get(status)
    if refusal and refusal in text:
        return Fail(message)
    of_account = any(words in text for words in _ACCOUNT_PROBLEMS)
    if status not in _HOLDING_STATUSES and not (status == 400 and of_account):
        return Retry(message)
    delays = (value for name, value in (headers.items() if headers else ()) if name.lower() == "retry-after")
    hold = HoldType(message, retry_after=next(delays, None))
    hold._ambiguous = bool(refusal) and not of_account and "rate limit" not in text  # GitHub reports that with 403.
    return hold


def _quote(text: str) -> str:
    """Shorten a text, and remove the query of each URL, which can contain a key."""
    return _QUERY.sub(r"\1", text[:_MAX_QUOTE])


def _causes(error: BaseException | None) -> Iterator[BaseException]:
    """Yield an error and those that it wraps. __context__ is ignored, because it can belong to an earlier call."""
    seen = set()
    while error is not None and id(error) not in seen:
        seen.add(id(error))
        yield error
        error = next((e for e in (error.__cause__, *error.args) if isinstance(e, BaseException)), None)


def _is_instance(error: BaseException, classes: dict[str, set[str]]) -> bool:
    return any(kind.__name__ in classes.get(kind.__module__.partition(".")[0], ()) for kind in type(error).__mro__)


def _if_answered(status: object, headers: HeaderSource | None, body: str) -> _Response | None:
    return (status, headers, body) if isinstance(status, int) else None


def _response_of(error: Any) -> _Response | None:
    body = None
    if _is_instance(error, {"urllib": {"HTTPError"}}):
        with suppress(Exception):
            body = error.read(_MAX_BODY)
        return error.code, error.headers, body
    if _is_instance(error, {"aiohttp": {"ClientResponseError"}}):
        return error.status, error.headers, error.message  # It does not keep the body.
    if _is_instance(error, {"botocore": {"ClientError"}}):
        metadata = error.response.get("ResponseMetadata", {})
        return _if_answered(metadata.get("HTTPStatusCode"), metadata.get("HTTPHeaders"), str(error))
    if _is_instance(error, {"google": {"APIError"}}):
        return _if_answered(error.code, getattr(error.response, "headers", None), str(error))
    if _is_instance(error, {"stripe": {"StripeError"}}):  # The body can contain a client secret.
        return _if_answered(error.http_status, error.headers, f"{getattr(error.error, 'type', 'error')}: {error}")
    if _is_instance(error, {"github": {"GithubException"}}):
        return _if_answered(error.status, error.headers, str(error))
    response: Any = getattr(error, "response", None)
    if not isinstance(getattr(response, "status_code", None), int):
        return None
    with suppress(Exception):  # A streamed response may not have been read.
        body = response.text
    return response.status_code, getattr(response, "headers", None), body if isinstance(body, str) else None


def _precedes_request(error: BaseException) -> bool:
    return _is_instance(error, _UNSENT_ERRORS) or any(
        frame.f_code.co_name == "connect" and frame.f_globals.get("__name__") in _CONNECTING_MODULES
        for frame, _ in walk_tb(error.__traceback__)
    )
