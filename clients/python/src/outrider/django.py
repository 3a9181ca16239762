"""The task endpoint as a Django view."""

from collections.abc import Awaitable, Callable
from typing import Any

from asgiref.sync import async_to_sync
from django.conf import settings
from django.db import transaction
from django.http import HttpResponse
from django.views.decorators.csrf import csrf_exempt

from ._handlers import await_value
from ._tasks import Tasks
from ._wsgi import environ_headers

__all__ = ["task_view"]


def _wait(awaitable: Awaitable[object]) -> object:
    return async_to_sync(await_value)(awaitable)


def task_view(tasks: Tasks) -> Callable[..., Any]:
    """Return a view for urlpatterns, as in ``path("tasks", task_view(tasks))``.

    The signature authenticates the request, so the view is exempt from CSRF checks and LoginRequiredMiddleware.
    It is also exempt from ATOMIC_REQUESTS, which would commit a failed handler's writes, because the
    exception becomes a response. Use transaction.atomic in the handler.
    """

    def serve(request: Any, *args: object, **kwargs: object) -> Any:
        response = tasks._endpoint.serve(request.method, environ_headers(request.META), request.read, _wait)
        return HttpResponse(response.body, status=response.status, headers=dict(response.headers))

    view = csrf_exempt(serve)
    view.login_required = False
    for alias in settings.DATABASES:
        view = transaction.non_atomic_requests(using=alias)(view)
    result: Callable[..., Any] = view
    return result
