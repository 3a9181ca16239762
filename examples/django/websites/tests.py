from unittest.mock import patch

import httpx
from django.db import connection
from django.test import TestCase, TransactionTestCase
from outrider.testing import Delivery, assert_enqueued, read_tasks

from .models import Website
from .tasks import outbox, tasks

NEWS = httpx.Response(200, text="news", request=httpx.Request("POST", "/"))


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
