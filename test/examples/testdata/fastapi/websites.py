"""Classifies websites with the slow API at API_URL."""

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import httpx
import outrider
import psycopg
from fastapi import FastAPI

DSN, API_URL = os.environ["DATABASE_URL"], os.environ["API_URL"]
outbox, tasks = outrider.Outbox(), outrider.Tasks()
api = httpx.AsyncClient(timeout=httpx.Timeout(None, connect=5), trust_env=False)


@tasks.handler("Classify")
async def classify(payload: dict[str, str], task: outrider.TaskRequest) -> None:
    site = payload["site"]
    try:
        response = await api.post(API_URL, content=site, headers={"Idempotency-Key": task.id})
        response.raise_for_status()
    except httpx.HTTPError as error:
        raise outrider.api_outcome(error) from error
    if response.status_code == 202:
        if int(response.headers.get("Job-Age", 0)) > 3600:
            raise outrider.Fail("the remote job is too old")
        raise outrider.Snooze(after=3)
    async with await psycopg.AsyncConnection.connect(DSN) as db:
        await db.execute("update websites set category = %s where url = %s", (response.text, site))


@asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[None]:
    async with api, outrider.run(DSN, tasks, concurrency=4, create_tables=True, config=os.getenv("CONFIG")):
        yield


app = FastAPI(lifespan=lifespan)


@app.post("/sites/{site}/{customer}")
def add(site: str, customer: str) -> None:
    with psycopg.connect(DSN) as db:
        db.execute("insert into websites (url) values (%s)", (site,))
        outbox.add_task(db, outrider.Task("Classify", {"site": site}, group=customer))
