import asyncio
import os
import sys
from pathlib import Path

import outrider

tasks = outrider.Tasks()


@tasks.handler("Job")
async def job() -> None:
    await asyncio.sleep(0.02)


async def main() -> None:
    async with outrider.run(os.environ["DATABASE_URL"], tasks, concurrency=10, create_tables=True):
        Path(sys.argv[1]).touch()
        await asyncio.Event().wait()


asyncio.run(main())
