import asyncio
import os
import sys
from pathlib import Path

import outrider

DSN = os.environ["DATABASE_URL"]
SLOTS, PREFETCH = int(os.environ["SLOTS"]), int(os.environ["PREFETCH"])
HANDLER_SECONDS = int(os.environ["HANDLER_MILLIS"]) / 1000
tasks = outrider.Tasks()


async def job(payload: dict[str, str]) -> None:
    await asyncio.sleep(HANDLER_SECONDS)


for i in range(int(os.environ.get("TYPES", "1"))):
    tasks.handler(f"Job{i or ''}")(job)


async def main() -> None:
    async with outrider.run(DSN, tasks, concurrency=SLOTS, prefetch=PREFETCH, create_tables=True):
        Path(sys.argv[1]).touch()
        await asyncio.Event().wait()


asyncio.run(main())
