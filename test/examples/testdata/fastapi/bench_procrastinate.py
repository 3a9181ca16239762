import asyncio
import os
import sys
from pathlib import Path

from procrastinate import App, PsycopgConnector
from psycopg_pool import AsyncConnectionPool

DSN = os.environ["DATABASE_URL"]
SLOTS = int(os.environ["SLOTS"])
HANDLER_SECONDS = int(os.environ["HANDLER_MILLIS"]) / 1000
app = App(connector=PsycopgConnector())


@app.task(name="Job")
async def job() -> None:
    await asyncio.sleep(HANDLER_SECONDS)


async def work() -> None:
    await app.run_worker_async(concurrency=1, listen_notify=False, fetch_job_polling_interval=0.5)


async def main() -> None:
    # The default pool adds a check, a BEGIN and a COMMIT to each statement.
    pool = AsyncConnectionPool(DSN, min_size=SLOTS + 2, kwargs={"autocommit": True}, open=False)
    async with pool, app.open_async(pool):
        await app.schema_manager.apply_schema_async()
        Path(sys.argv[1]).touch()
        # A worker fetches one job at a time, so each slot has its own.
        await asyncio.gather(*(work() for _ in range(SLOTS)))


asyncio.run(main())
