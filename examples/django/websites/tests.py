from contextlib import nullcontext
from unittest.mock import patch

import httpx
from django.db import connection, transaction
from django.test import TestCase, TransactionTestCase
from outrider.testing import Delivery, assert_enqueued, read_tasks

from .models import Website
from .tasks import outbox, tasks

NEWS = httpx.Response(200, text="news", request=httpx.Request("POST", "/"))
REFUSAL = httpx.Response(422, text="unreadable for the project acme")


class ViewTest(TestCase):
    def test_task_is_enqueued(self) -> None:
        self.client.post("/sites/a.example")
        assert_enqueued(read_tasks(outbox, connection), "Classify", payload={"url": "a.example"})


class DeliveryTest(TransactionTestCase):
    def test_site_is_classified(self) -> None:
        with patch("httpx.post", return_value=NEWS), Delivery(connection, tasks) as delivery:
            self.client.post("/sites/a.example")
            delivery.wait()
        self.assertEqual(Website.objects.get().category, "news")


class UploadTest(TransactionTestCase):
    def process(self, *responses: httpx.Response, cancel: bool = False) -> object:
        with patch("httpx.post", side_effect=responses), Delivery(connection, tasks) as delivery:
            with transaction.atomic():
                self.client.post("/uploads/a", "line\n" * 25, content_type="text/plain")
                if cancel:
                    self.client.post("/uploads/a/cancel")
            with self.assertRaisesRegex(AssertionError, "failed") if REFUSAL in responses else nullcontext():
                delivery.wait()
            return self.client.get("/uploads/a/progress").json()

    def test_upload_is_summarized(self) -> None:
        progress = {"state": "Completed", "completed": 3, "total": 3, "summary": "news", "error": ""}
        self.assertEqual(self.process(NEWS, NEWS, NEWS, NEWS), progress)

    def test_canceled_upload_is_not_summarized(self) -> None:
        progress = {"state": "Canceled", "completed": 0, "total": 3, "summary": "", "error": ""}
        self.assertEqual(self.process(cancel=True), progress)

    def test_failed_chunk_is_reported(self) -> None:
        progress = {
            "state": "Open",
            "completed": 0,
            "total": 3,
            "summary": "",
            "error": "The analysis has failed.",
        }
        self.assertEqual(self.process(REFUSAL, REFUSAL, REFUSAL), progress)

    def test_failed_summary_is_reported(self) -> None:
        progress = {
            "state": "Completed",
            "completed": 3,
            "total": 3,
            "summary": "",
            "error": "The summary has failed.",
        }
        self.assertEqual(self.process(NEWS, NEWS, NEWS, REFUSAL), progress)
