from argparse import ArgumentParser

import outrider
from django.core.management.base import BaseCommand
from django.db import connection
from django.utils.autoreload import run_with_reloader

from websites.tasks import tasks


def work() -> None:
    outrider.run_forever(connection, tasks, concurrency=4, backoff={"base": 2}, shutdown_wait=70)


class Command(BaseCommand):
    help = "Runs the tasks until SIGTERM or Ctrl-C."

    def add_arguments(self, parser: ArgumentParser) -> None:
        parser.add_argument("--reload", action="store_true", help="Restart when the code changes.")

    def handle(self, *, reload: bool, **options: object) -> None:
        if reload:
            run_with_reloader(work)
        else:
            work()
