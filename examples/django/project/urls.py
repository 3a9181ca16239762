from django.urls import path
from django.views.decorators.http import require_GET, require_POST

from websites import uploads, views

urlpatterns = [
    path("sites/<url>", require_POST(views.add_site)),
    path("uploads/<slug:name>", require_POST(uploads.add_upload)),
    path("uploads/<slug:name>/progress", require_GET(uploads.show_upload)),
    path("uploads/<slug:name>/cancel", require_POST(uploads.cancel_upload)),
]
