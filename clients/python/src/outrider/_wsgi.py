"""The task endpoint as a WSGI application."""

from collections.abc import Callable, Mapping
from http import HTTPStatus
from typing import Any

from ._endpoint import Endpoint, content_length
from ._handlers import wait_in_new_loop
from ._signatures import wire_headers


def environ_headers(environ: Mapping[str, Any]) -> dict[str, bytes]:
    return wire_headers(
        (name.removeprefix("HTTP_").replace("_", "-"), str(value))
        for name, value in environ.items()
        if name.startswith("HTTP_") or name in ("CONTENT_TYPE", "CONTENT_LENGTH")
    )


class WsgiApplication:
    def __init__(self, endpoint: Endpoint) -> None:
        self._endpoint = endpoint

    def __call__(
        self, environ: Mapping[str, Any], start_response: Callable[[str, list[tuple[str, str]]], object]
    ) -> list[bytes]:
        headers = environ_headers(environ)
        if content_length(headers) is None and not environ.get("wsgi.input_terminated"):
            headers["content-length"] = b"0"  # a read would block until the client disconnects
        read = environ["wsgi.input"].read
        response = self._endpoint.serve(environ["REQUEST_METHOD"], headers, read, wait_in_new_loop)
        start_response(f"{response.status} {HTTPStatus(response.status).phrase}", response.headers)
        return [response.body]
