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
    if not response.is_success:
        raise outrider.api_outcome(response.status_code, response.headers, response.text)
    task.report_cost(float(response.headers["Tokens-Used"]))


@asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[None]:
    async with api, outrider.run(DSN, tasks, create_tables=True, config=os.environ["CONFIG"]):
        yield


app = FastAPI(lifespan=lifespan)
