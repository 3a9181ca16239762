"""W3C trace context. OpenTelemetry is used only if the application has imported it."""

import re
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager

_TRACEPARENT = re.compile(
    r"(?!ff)[0-9a-f]{2}-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}(-[^\x00-\x1f\x7f-\x9f\ud800-\udfff]*)?"
)


def is_traceparent(text: str) -> bool:
    return bool(_TRACEPARENT.fullmatch(text)) and len(text.encode()) <= (55 if text.startswith("00") else 512)


def current_traceparent() -> str:
    trace = sys.modules.get("opentelemetry.trace")
    if trace is None:
        return ""
    span = trace.get_current_span().get_span_context()
    return f"00-{span.trace_id:032x}-{span.span_id:016x}-{span.trace_flags:02x}" if span.is_valid else ""


@contextmanager
def continued_trace(headers: Mapping[str, str]) -> Iterator[None]:
    """Make the request's trace current, unless the server's instrumentation has already started a span."""
    if "traceparent" not in headers or "opentelemetry.trace" not in sys.modules or current_traceparent():
        yield
        return
    from opentelemetry import context
    from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

    token = context.attach(TraceContextTextMapPropagator().extract(headers, context.get_current()))
    try:
        yield
    finally:
        context.detach(token)
