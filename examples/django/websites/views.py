from django.db import connection, transaction
from django.http import HttpRequest, HttpResponse
from outrider import Task

from .models import Website
from .tasks import outbox


def add_site(request: HttpRequest, url: str) -> HttpResponse:
    with transaction.atomic():
        Website.objects.create(url=url)
        outbox.add_task(connection, Task("Classify", {"url": url}))
    return HttpResponse(status=202)
