"""api_outcome, with real failures of the HTTP clients on loopback."""

import asyncio
import socket
import ssl
import struct
import threading
import urllib.request
from contextlib import contextmanager, suppress
from datetime import UTC, datetime, timedelta

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from outrider import Fail, HoldType, Retry, api_outcome
from outrider._handlers import _interpret
from outrider._replies import reply_to
from vectors import cases

KINDS = {"hold": HoldType, "attempt": Retry, "fail": Fail}
ANSWERS = {
    "bodyCut": b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\ncut",
    "limited": b"HTTP/1.1 429 Too Many Requests\r\nRetry-After: 7\r\nContent-Length: 4\r\n\r\nslow",
}


def call_httpx(httpx, url, timeout, proxy):
    httpx.post(url, timeout=timeout, proxy=proxy, trust_env=False).raise_for_status()


def call_urllib(_, url, timeout, proxy):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({"https": proxy} if proxy else {}))
    opener.open(url, b"", timeout).read()


def call_requests(requests, url, timeout, proxy):
    with requests.Session() as session:
        session.trust_env = False
        session.post(url, timeout=timeout, proxies={"https": proxy}).raise_for_status()


def call_aiohttp(aiohttp, url, timeout, proxy):
    async def call():
        limits = aiohttp.ClientTimeout(connect=timeout, sock_read=timeout)
        async with aiohttp.ClientSession(timeout=limits, raise_for_status=True) as session:
            await (await session.post(url, proxy=proxy)).read()

    asyncio.run(call())


CLIENTS = {
    "httpx": call_httpx,
    "httpx2": call_httpx,
    "urllib": call_urllib,
    "requests": call_requests,
    "aiohttp": call_aiohttp,
}


@pytest.fixture(params=CLIENTS)
def call(request, monkeypatch):
    """requests and aiohttp are tested only where they are installed, as in run matrix."""
    for name in "no_proxy", "NO_PROXY":
        monkeypatch.delenv(name, raising=False)
    module = pytest.importorskip(request.param)
    return lambda *args: CLIENTS[request.param](module, *args)


@pytest.fixture(scope="module")
def untrusted(tmp_path_factory):
    key, now = Ed25519PrivateKey.generate(), datetime.now(UTC)
    name = x509.Name.from_rfc4514_string("CN=test")
    certificate = x509.CertificateBuilder(name, name, key.public_key(), 1, now, now + timedelta(1)).sign(key, None)
    pem, path = serialization.Encoding.PEM, tmp_path_factory.mktemp("tls") / "server.pem"
    private = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    path.write_bytes(private + certificate.public_bytes(pem))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(path)
    return context


@contextmanager
def server(failure, tls):
    """Yield the address of a server that fails in the given way."""

    def serve():
        with suppress(OSError), listener.accept()[0] as conn:
            if failure == "untrusted":
                tls.wrap_socket(conn, server_side=True).close()
            elif failure.endswith("Timeout"):
                while conn.recv(4096):
                    pass
            elif failure != "closedBeforeHandshake":
                conn.recv(4096)
                conn.sendall(ANSWERS.get(failure, b""))
                if failure == "resetAfterRequest":
                    conn.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))

    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        if failure not in ("refused", "proxyRefused", "unresolved"):
            listener.listen()
            threading.Thread(target=serve, daemon=True).start()
        yield f"127.0.0.1:{listener.getsockname()[1]}"


def outcome_of(call, failure, tls=None):
    with server(failure, tls) as address:
        secure = failure in ("closedBeforeHandshake", "handshakeTimeout", "untrusted", "proxyRefused")
        host = address.replace("127.0.0.1", "localhost") if failure == "unresolved" else address
        url = f"{'https' if secure else 'http'}://{host}/v1?key=secret"
        proxy = f"http://{address}" if failure == "proxyRefused" else None
        try:
            call(url, 0.3 if failure.endswith("Timeout") else 60, proxy)
        except Exception as error:
            return api_outcome(error)
    pytest.fail("the call has succeeded")


@cases("api", "answers")
def test_answer(case):
    for body in case["body"], case["body"].encode():
        outcome = api_outcome(case["status"], case["headers"], body)
        assert type(outcome) is KINDS[case["outcome"]]
        reply = reply_to(_interpret(None, outcome))
        assert (reply.retry_after, reply.delay) == (case.get("retryAfter"), None)
        assert reply.ambiguous == case.get("ambiguous")
        assert str(outcome) == case.get("message", str(outcome))


@cases("api", "errors")
def test_error(case, call, untrusted, monkeypatch):
    def unresolved(*args, **options):
        raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")

    if case["failure"] == "unresolved":
        monkeypatch.setattr(socket, "getaddrinfo", unresolved)
    outcome = outcome_of(call, case["failure"], untrusted)
    assert type(outcome) is KINDS[case["outcome"]], outcome
    assert "secret" not in str(outcome)


def test_error_with_a_response(call):
    outcome = outcome_of(call, "limited")
    assert (type(outcome), outcome._header) == (HoldType, "7")
    assert str(outcome) in ("the API answered 429: slow", "the API answered 429: Too Many Requests")


def test_only_the_cause_of_an_error_counts():
    wrapper, later = RuntimeError("of an SDK"), TimeoutError("of a second call")
    wrapper.__cause__ = later.__context__ = ConnectionRefusedError()
    later.__cause__ = later
    assert [type(api_outcome(error)) for error in (wrapper, later)] == [HoldType, Retry]


@pytest.mark.parametrize("error", [asyncio.CancelledError(), KeyboardInterrupt(), Fail("no"), HoldType()])
def test_cancellation_and_outcomes_pass_through(error):
    assert api_outcome(error) is error


def test_unknown_error_is_logged_once(caplog):
    class UnknownError(Exception):
        pass

    for error in UnknownError("first"), UnknownError("second"), TimeoutError():
        assert type(api_outcome(error)) is Retry
    assert ["UnknownError" in message for message in caplog.messages] == [True]
