"""A private endpoint for a test's tasks, on a loopback port and with a generated secret."""

import base64
import secrets
import sys
import threading
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer

from ._endpoint import Endpoint
from ._signatures import Keys, wire_headers
from ._tasks import Tasks


class _Server(ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = 128


def _close_django_connections() -> None:
    """A connection that this thread leaves open would keep Django from dropping its test database."""
    if "django.db" in sys.modules and sys.modules["django.conf"].settings.configured:
        sys.modules["django.db"].connections.close_all()


@contextmanager
def listen(tasks: Tasks, wait: Callable[[Awaitable[object]], object]) -> Iterator[dict[str, object]]:
    """Serve each request in a thread, and yield the child's settings for the endpoint. wait runs an async handler."""
    secret = "whsec_" + base64.b64encode(secrets.token_bytes(32)).decode()
    endpoint = Endpoint(Keys(secret), tasks._handlers, tasks._endpoint.max_body)

    class Request(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            try:
                response = endpoint.serve(self.command, wire_headers(self.headers.items()), self.rfile.read, wait)
            finally:
                _close_django_connections()
            self.send_response_only(response.status)
            for name, value in response.headers:
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(response.body)

        do_OPTIONS = do_POST

    with _Server(("127.0.0.1", 0), Request) as server:
        threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.02}, daemon=True).start()
        try:
            handlers = [{"type": name} for name in tasks._handlers]
            yield {"url": f"http://127.0.0.1:{server.server_address[1]}/", "secret": secret, "handlers": handlers}
        finally:
            server.shutdown()
