import httpx
from django.conf import settings
from outrider import Outbox, TaskRequest, Tasks, api_outcome

from .models import Website

outbox, tasks = Outbox(), Tasks()


@tasks.handler("Classify", max_attempts=8)
def classify(site: dict[str, str], task: TaskRequest) -> None:
    headers, timeout = {"Idempotency-Key": task.id}, httpx.Timeout(60, connect=5)
    try:
        response = httpx.post(settings.API_URL, content=site["url"], headers=headers, timeout=timeout)
        response.raise_for_status()
    except httpx.HTTPError as error:
        raise api_outcome(error) from error
    Website.objects.filter(url=site["url"]).update(category=response.text)
