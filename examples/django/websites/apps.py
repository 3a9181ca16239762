from django.apps import AppConfig


class WebsitesConfig(AppConfig):
    name = "websites"

    def ready(self) -> None:
        from . import uploads  # noqa: F401 (registers its handlers, also in the worker)
