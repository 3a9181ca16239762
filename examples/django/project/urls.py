from django.urls import path
from django.views.decorators.http import require_POST

from websites import views

urlpatterns = [path("sites/<url>", require_POST(views.add_site))]
