"""An upload is analyzed in chunks, which form a batch, and is then summarized."""

from itertools import batched

import httpx
from django.conf import settings
from django.db import connection, transaction
from django.http import HttpRequest, HttpResponse, JsonResponse
from django.shortcuts import get_object_or_404
from outrider import Fail, Task, TaskRequest, api_outcome

from .models import Chunk, Upload
from .tasks import outbox, tasks

LINES_PER_CHUNK = 10


def add_upload(request: HttpRequest, name: str) -> HttpResponse:
    parts = batched(request.body.decode().splitlines(), LINES_PER_CHUNK, strict=False)
    with transaction.atomic():
        upload = Upload.objects.create(name=name)
        chunks = Chunk.objects.bulk_create(Chunk(upload=upload, text="\n".join(part)) for part in parts)
        members = [Task("Analyze", {"chunk": chunk.pk}) for chunk in chunks]
        outbox.add_batch(connection, f"upload-{name}", members, then=Task("Summarize", {"upload": name}))
    return HttpResponse(status=202)


def show_upload(request: HttpRequest, name: str) -> HttpResponse:
    upload = get_object_or_404(Upload, name=name)
    result = {"summary": upload.summary, "error": upload.error}
    if batch := outbox.find_batch(connection, f"upload-{name}"):  # None after retention has deleted it
        result |= {"state": batch.state, "completed": batch.completed, "total": batch.total}
    return JsonResponse(result)


def cancel_upload(request: HttpRequest, name: str) -> HttpResponse:
    with transaction.atomic():
        canceled = outbox.cancel_batch(connection, f"upload-{name}")
    return HttpResponse(status=202 if canceled else 409)


def ask(path: str, text: str, task: TaskRequest) -> str:
    headers = {"Idempotency-Key": task.id}
    try:
        response = httpx.post(settings.API_URL + path, content=text, headers=headers, timeout=60)
        if response.status_code == 422:
            raise Fail(response.text)
        return response.raise_for_status().text
    except httpx.HTTPError as error:
        raise api_outcome(error) from error


@tasks.handler("Analyze")
def analyze(payload: dict[str, int], task: TaskRequest) -> None:
    chunk = Chunk.objects.get(pk=payload["chunk"])
    chunk.analysis = ask("analyze", chunk.text, task)
    chunk.save()


@tasks.on_failed("Analyze")
def report_failure(payload: dict[str, int] | None) -> None:
    if payload:  # Users see a fixed text, because the task's error can contain confidential data.
        Upload.objects.filter(chunk=payload["chunk"]).update(error="The analysis has failed.")


@tasks.handler("Summarize")
def summarize(payload: dict[str, str], task: TaskRequest) -> None:
    chunks = Chunk.objects.filter(upload=payload["upload"]).order_by("pk")
    summary = ask("summarize", "\n".join(chunk.analysis for chunk in chunks), task)
    Upload.objects.filter(name=payload["upload"]).update(summary=summary, error="")


@tasks.on_failed("Summarize")
def report_missing_summary(payload: dict[str, str] | None) -> None:
    if payload:
        Upload.objects.filter(name=payload["upload"]).update(error="The summary has failed.")
