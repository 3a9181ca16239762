"""Calls the limited API at API_URL, and reports the cost of each call."""

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import httpx
import outrider
from fastapi import FastAPI

DSN, API_URL = os.environ["DATABASE_URL"], os.environ["API_URL"]
tasks = outrider.Tasks()
api = httpx.AsyncClient(timeout=None, trust_env=False)


@tasks.handler("Classify")
async def classify(customer: str, task: outrider.TaskRequest) -> None:
    response = await api.post(API_URL, headers={"Idempotency-Key": task.id, "Customer": customer})
    if response.status_code == 429:
        raise outrider.HoldType(response.text, retry_after=response.headers.get("Retry-After"))
    task.report_cost(float(response.headers["Tokens-Used"]))


@asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[None]:
    async with api, outrider.run(DSN, tasks, create_tables=True, config=os.environ["CONFIG"]):
        yield


app = FastAPI(lifespan=lifespan)
