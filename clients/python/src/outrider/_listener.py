"""The private endpoint of a child process, on a loopback port and with a generated secret."""

import base64
import secrets
import socket
import threading
from collections.abc import Awaitable
from contextlib import suppress
from functools import partial
from http import HTTPStatus
from io import BufferedIOBase, BytesIO
from socketserver import StreamRequestHandler, ThreadingTCPServer

from . import _django_connections
from ._endpoint import INTERRUPTED, Endpoint, Response, content_length
from ._loops import Interrupter, Wait
from ._signatures import Keys
from ._tasks import Tasks

_MAX_HEAD = 1 << 20  # bytes


def _read_request(stream: BufferedIOBase, max_body: int) -> tuple[str, dict[str, bytes], bytes]:
    """Read the HTTP that the child sends, whose bodies have a length. http.server would refuse over 100 headers."""
    method = stream.readline(_MAX_HEAD).partition(b" ")[0].decode("latin-1")
    headers, allowed = {}, _MAX_HEAD
    while (line := stream.readline(allowed)) != b"\r\n":
        if not line:
            raise EOFError
        allowed -= len(line)
        name, _, value = line.partition(b":")
        headers[name.decode("latin-1").lower()] = value.strip()
    body, unread = b"", content_length(headers) or 0
    while unread:  # more than once only to skip a body that the endpoint refuses
        body = stream.read(min(unread, max_body))
        if not body:
            raise EOFError
        unread -= len(body)
    return method, headers, body


def _encode(response: Response) -> bytes:
    headers = "".join(f"{name}: {value}\r\n" for name, value in response.headers)
    return f"HTTP/1.1 {response.status} {HTTPStatus(response.status).phrase}\r\n{headers}\r\n".encode() + response.body


class _Connection(StreamRequestHandler):
    disable_nagle_algorithm = True
    server: Listener

    def handle(self) -> None:
        try:
            with suppress(EOFError, ConnectionError):
                while True:
                    self.wfile.write(_encode(self.server.answer(self.rfile)))
        finally:
            _django_connections.close()


class Listener(ThreadingTCPServer):
    """Serves each connection in a thread, which runs the synchronous handlers. wait runs the async ones."""

    daemon_threads = True
    request_queue_size = socket.SOMAXCONN

    def __init__(self, tasks: Tasks, wait: Wait) -> None:
        super().__init__(("127.0.0.1", 0), _Connection)
        secret = "whsec_" + base64.b64encode(secrets.token_bytes(32)).decode()
        handlers = [
            {
                "type": name,
                **handler.schedule,
                **({"max_attempts": handler.max_attempts} if handler.max_attempts else {}),
                **({"failure_of": handler.failure_of} if handler.failure_of else {}),
            }
            for name, handler in tasks._handlers.items()
        ]
        self.settings = {"url": f"http://127.0.0.1:{self.server_address[1]}/", "secret": secret, "handlers": handlers}
        self.interrupter = Interrupter()
        self._endpoint = Endpoint(Keys(secret), tasks._handlers, tasks._endpoint.max_body)
        self._wait = wait
        self._closed = False
        threading.Thread(target=self._accept, name="outrider-listener", daemon=True).start()

    def _accept(self) -> None:
        with self:
            while not self._closed:
                self.handle_request()  # serve_forever would poll

    def close(self) -> None:
        self.interrupter.interrupt()
        address = self.socket.getsockname()
        self._closed = True
        with suppress(OSError):
            socket.create_connection(address, timeout=1).close()  # wakes _accept

    def answer(self, stream: BufferedIOBase) -> Response:
        method, headers, body = _read_request(stream, self._endpoint.max_body)
        if self.interrupter.interrupted:
            return INTERRUPTED
        wait = partial(self._run_async, headers)
        with _django_connections.as_request():
            return self._endpoint.serve(method, headers, BytesIO(body).read, wait, lambda: self.interrupter.interrupted)

    def _run_async(self, headers: dict[str, bytes], handler: Awaitable[object]) -> object:
        deadline = int(headers["outrider-deadline"]) / 1000
        return self._wait(_django_connections.as_async_request(self.interrupter.run(handler, deadline)))
