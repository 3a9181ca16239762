"""api_outcome, with the errors of real SDKs against a mock. run sdks installs them."""

import asyncio
import json
import socket
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from types import ModuleType
from typing import Any

import pytest

from outrider import Fail, HoldType, Retry, api_outcome

REASON = "the reason of the provider"
PROMPT = [{"role": "user", "content": "hello"}]


def call_openai(openai: ModuleType, url: str) -> None:
    openai.OpenAI(base_url=url, api_key="k", max_retries=0).chat.completions.create(model="m", messages=PROMPT)


def call_anthropic(anthropic: ModuleType, url: str) -> None:
    client = anthropic.Anthropic(base_url=url, api_key="k", max_retries=0)
    client.messages.create(model="m", max_tokens=1, messages=PROMPT)


def call_bedrock(boto3: ModuleType, url: str) -> None:
    config = pytest.importorskip("botocore.config").Config(retries={"total_max_attempts": 1})
    login = {"aws_access_key_id": "k", "aws_secret_access_key": "s", "region_name": "us-east-1"}
    boto3.client("bedrock-runtime", endpoint_url=url, config=config, **login).invoke_model(modelId="m", body=b"{}")


def gemini(genai: ModuleType, url: str) -> Any:
    return genai.Client(api_key="k", http_options={"base_url": url, "retry_options": {"attempts": 1}})


def call_gemini(genai: ModuleType, url: str) -> None:
    with gemini(genai, url) as client:
        client.models.generate_content(model="m", contents="hello")


def call_async_gemini(genai: ModuleType, url: str) -> None:
    async def call() -> None:
        client = gemini(genai, url)
        async with client.aio:
            await client.aio.models.generate_content(model="m", contents="hello")

    asyncio.run(call())


def call_stripe(stripe: ModuleType, url: str) -> None:
    client = stripe.StripeClient("sk_test", base_addresses={"api": url}, max_network_retries=0)
    client.v1.payment_intents.create({"amount": 1, "currency": "usd"})


def call_github(github: ModuleType, url: str) -> None:
    github.Github(base_url=url, retry=None).get_organization("o").complete()


SDKS = {
    call_openai: "openai",
    call_anthropic: "anthropic",
    call_bedrock: "boto3",
    call_gemini: "google.genai",
    call_async_gemini: "google.genai",
    call_stripe: "stripe",
    call_github: "github",
}


@contextmanager
def api(status: int | None, error_type: str):
    """Yield the URL of an API that answers with a status, or that refuses connections if that is None."""
    details = {"code": status, "type": error_type, "message": REASON}
    body = json.dumps({"message": REASON, "error": details}).encode()

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            self.rfile.read(int(self.headers.get("content-length", 0)))
            self.send_response(status)
            for header in ("Content-Type", "application/json"), ("Content-Length", len(body)), ("Retry-After", 7):
                self.send_header(*header)
            self.end_headers()
            self.wfile.write(body)

        do_GET = do_POST

    if status is None:
        with socket.socket() as refusing:
            refusing.bind(("127.0.0.1", 0))
            yield f"http://127.0.0.1:{refusing.getsockname()[1]}"
        return
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def outcome_of(call: Any, status: int | None, error_type: str = "api_error") -> BaseException:
    sdk = pytest.importorskip(SDKS[call])
    with api(status, error_type) as url:
        try:
            call(sdk, url)
        except Exception as error:
            return api_outcome(error)
    pytest.fail("the call has succeeded")


@pytest.mark.parametrize("call", SDKS)
@pytest.mark.parametrize(("status", "kind"), [(429, HoldType), (503, HoldType), (400, Retry), (500, Retry)])
def test_answer(call: Any, status: int, kind: type) -> None:
    outcome = outcome_of(call, status)
    assert (type(outcome), outcome._header) == (kind, "7" if kind is HoldType else None)
    assert str(outcome).startswith(f"the API answered {status}: ")
    assert REASON in str(outcome)


@pytest.mark.parametrize("call", SDKS)
def test_refused_connection(call: Any) -> None:
    assert type(outcome_of(call, None)) is HoldType


def test_declined_card() -> None:
    assert type(outcome_of(call_stripe, 402, "card_error")) is Fail
