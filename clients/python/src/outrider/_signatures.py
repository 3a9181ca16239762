"""Verification of task requests and event webhooks."""

import base64
import hmac
import re
import time
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Protocol

from ._errors import ConfigurationError, SignatureError
from ._payloads import from_json

MAX_AGE = 300  # seconds, in either direction

_TIMESTAMP = re.compile(rb"[0-9]{1,18}")
_TASK_HEADERS = (
    "webhook-id",
    "webhook-timestamp",
    "outrider-type",
    "outrider-aggregate-id",
    "outrider-aggregate-id-encoded",
)
_MAX_SIGNATURES = 16  # bounds the work for an unauthenticated request

_Check = Callable[[bytes, list[bytes]], bool]


class HeaderSource(Protocol):
    """A dictionary of headers, or the request.headers of Flask, Django or Starlette."""

    def items(self) -> Iterable[tuple[str, str]]: ...


def wire_headers(headers: Iterable[tuple[str, str]]) -> dict[str, bytes]:
    """Recover the bytes of header values, which Python's servers decode as Latin-1."""
    result = {}
    for name, value in headers:
        try:
            result[name.lower()] = value.encode("latin-1")
        except UnicodeEncodeError:  # the caller has decoded it as UTF-8
            result[name.lower()] = value.encode(errors="replace")
    return result


def _hmac_check(key: bytes) -> _Check:
    def check(message: bytes, signatures: list[bytes]) -> bool:
        expected = b"v1," + base64.b64encode(hmac.digest(key, message, "sha256"))
        return any(hmac.compare_digest(expected, signature) for signature in signatures)

    return check


def _ed25519_check(key: bytes) -> _Check:
    try:
        from cryptography.exceptions import InvalidSignature
        from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey
    except ImportError as error:
        raise ConfigurationError("a whpk_ key needs the package cryptography") from error
    public_key = Ed25519PublicKey.from_public_bytes(key)

    def check(message: bytes, signatures: list[bytes]) -> bool:
        for signature in [s for s in signatures if s.startswith(b"v1a,")][:_MAX_SIGNATURES]:
            try:
                public_key.verify(base64.b64decode(signature[4:], validate=True), message)
            except InvalidSignature, ValueError:
                continue
            return True
        return False

    return check


def _parse_secret(secret: object) -> _Check:
    kind, _, text = secret.strip().partition("_") if isinstance(secret, str) else ("", "", "")
    try:
        key = base64.b64decode(text, validate=True)
    except ValueError:
        key = b""
    if kind == "whsec" and 24 <= len(key) <= 64:
        return _hmac_check(key)
    if kind == "whpk" and len(key) == 32:
        return _ed25519_check(key)
    raise ConfigurationError("a secret must be whsec_ and 24 to 64 bytes in base64, or whpk_ and an Ed25519 public key")


class Keys:
    def __init__(self, secrets: str | Iterable[str]) -> None:
        self._checks = [_parse_secret(s) for s in ([secrets] if isinstance(secrets, str) else secrets or ())]
        if not self._checks:
            raise ConfigurationError("a secret is required; use the one in Outrider's http.secrets")

    def verify_task(self, headers: Mapping[str, bytes], body: bytes) -> None:
        fields = [headers.get(name, b"") for name in _TASK_HEADERS]
        self._verify(headers, "outrider-signature", b"\n".join([b"outrider-task", *fields, body]))
        if any(b"\n" in field for field in fields):  # would move the boundaries between the signed fields
            raise SignatureError("the signature does not match, because a header has a line break")

    def verify_options(self, purpose: bytes, headers: Mapping[str, bytes]) -> None:
        """Verify a probe or a cancellation."""
        fields = [headers.get(name, b"") for name in ("webhook-id", "webhook-timestamp")]
        self._verify(headers, "outrider-signature", b"\n".join([purpose, *fields, b""]))

    def verify_webhook(self, headers: Mapping[str, bytes], body: bytes) -> None:
        fields = [headers.get(name, b"") for name in ("webhook-id", "webhook-timestamp")]
        self._verify(headers, "webhook-signature", b".".join([*fields, body]))

    def _verify(self, headers: Mapping[str, bytes], signature_header: str, message: bytes) -> None:
        for name in (signature_header, "webhook-id", "webhook-timestamp"):
            if not headers.get(name):
                raise SignatureError(f"the request is unsigned: the signature check needs the header {name}")
        timestamp = headers["webhook-timestamp"]
        if not _TIMESTAMP.fullmatch(timestamp) or abs(int(time.time()) - int(timestamp)) > MAX_AGE:
            raise SignatureError(f"the request is stale: its timestamp is not within {MAX_AGE} seconds of this clock")
        signatures = headers[signature_header].split()
        if not any(check(message, signatures) for check in self._checks):
            raise SignatureError("the signature does not match; compare the secret with Outrider's http.secrets")


class NoKeys(Keys):
    """Refuses every request."""

    def __init__(self) -> None:
        pass

    def _verify(self, headers: Mapping[str, bytes], signature_header: str, message: bytes) -> None:
        raise SignatureError("a mounted endpoint needs a secret; pass the one in Outrider's http.secrets to Tasks")


@dataclass(frozen=True, slots=True)
class Webhook:
    """The signed parts of an event request. The signature does not cover other headers, such as Outrider-Type."""

    id: str
    """The event ID, which is the same in every attempt. Pass it to the inbox."""
    body: bytes

    def json(self) -> Any:
        return from_json(self.body)


class WebhookVerifier:
    """Verifies the events that an HTTP destination sends. Give several secrets while you rotate them."""

    def __init__(self, secrets: str | Iterable[str]) -> None:
        self._keys = Keys(secrets)

    def verify(self, headers: HeaderSource, body: bytes) -> Webhook:
        """Check the signature and its age, or raise SignatureError. body must be the unparsed request body."""
        wire = wire_headers(headers.items())
        self._keys.verify_webhook(wire, body)
        return Webhook(wire["webhook-id"].decode(errors="replace"), body)
