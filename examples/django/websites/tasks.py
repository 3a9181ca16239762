import httpx
from django.conf import settings
from outrider import HoldType, Outbox, TaskRequest, Tasks

from .models import Website

outbox, tasks = Outbox(), Tasks()


@tasks.handler("Classify", max_attempts=8)
def classify(site: dict[str, str], task: TaskRequest) -> None:
    headers, timeout = {"Idempotency-Key": task.id}, httpx.Timeout(60, connect=5)
    try:
        response = httpx.post(settings.API_URL, content=site["url"], headers=headers, timeout=timeout)
    except (httpx.ConnectError, httpx.ConnectTimeout) as error:  # nothing was sent
        raise HoldType(f"the API is unreachable: {error}") from error
    if response.status_code in (401, 429, 502, 503, 529):
        raise HoldType(response.text, retry_after=response.headers.get("Retry-After"))
    Website.objects.filter(url=site["url"]).update(category=response.raise_for_status().text)
