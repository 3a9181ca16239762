"""Embedded mode, with the outrider binary."""

import asyncio
import logging
import os
import re
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from datetime import timedelta
from pathlib import Path
from queue import SimpleQueue

import pytest
from asgiref.sync import sync_to_async
from django.db import connection

import outrider
from conftest import empty_database
from outrider import ConfigurationError, OutriderError, Task, Tasks
from outrider._dispatcher import TaskDispatcher
from servers import Database, new_database
from test_delivery import commit

PATIENCE = 60


@pytest.fixture(scope="module")
def migrated(databases):
    with new_database(empty_database(databases, "postgres").server) as database:
        database.migrate("--set", "stream,tasks,ops")
        yield database


@pytest.fixture
def database(migrated, monkeypatch, tmp_path):
    monkeypatch.setenv("TMPDIR", str(tmp_path))  # for the launcher
    migrated.run("delete from outbox_tasks")
    return migrated


@pytest.fixture
def children(database, monkeypatch):
    return record_children(monkeypatch)


def record_children(monkeypatch):
    started, popen = [], subprocess.Popen

    def record(*args, **options):
        started.append(popen(*args, **options))
        return started[-1]

    monkeypatch.setattr(subprocess, "Popen", record)
    return started


def test_failure_handler_waits_for_a_handler_that_has_timed_out(database, monkeypatch):
    tasks, signals, failures, release = Tasks(), SimpleQueue(), SimpleQueue(), threading.Event()
    tasks.handler("T")(lambda: release.wait(PATIENCE))
    tasks.on_failed("T")(lambda _, failure: failures.put((failure.error_class, failure.may_have_run)))
    cancel = TaskDispatcher.cancel

    def record(*args):
        found = cancel(*args)
        signals.put(found)
        return found

    monkeypatch.setattr(TaskDispatcher, "cancel", record)
    with outrider.run(database.url, tasks, timeout=3, max_attempts=1, concurrency=2):
        commit(database, Task("T"))
        assert signals.get(timeout=PATIENCE)
        assert failures.empty()
        release.set()
        assert failures.get(timeout=PATIENCE) == ("timeout", True)


async def test_stop_cancels_handlers_after_the_wait_and_begins_no_task(database):
    tasks, started = Tasks(), asyncio.Queue()

    @tasks.handler("T")
    async def handle(name: str):
        started.put_nowait(asyncio.get_running_loop())
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            if name == "raises":
                raise

    async with outrider.run(database.sqlalchemy_url("asyncpg"), tasks, concurrency=2, shutdown_wait=0.05):
        commit(database, Task("T", "returns"), Task("T", "raises"), Task("T", "waits"))
        for _ in range(2):
            assert await asyncio.wait_for(started.get(), PATIENCE) is asyncio.get_running_loop()
    assert started.empty()
    rows = database.run("select status, attempts from outbox_tasks order by id")
    assert (rows[0][0], rows[1:]) == ("DONE", [("PENDING", 0)] * 2)


@pytest.mark.parametrize("is_async", [False, True])
def test_each_handler_has_a_thread_and_a_django_connection(database, is_async):
    tasks, all_running, opened = Tasks(), threading.Barrier(4, timeout=PATIENCE), []

    def handle():
        opened.append(connection.cursor().connection)
        all_running.wait()

    tasks.handler("T")(sync_to_async(handle) if is_async else handle)
    with outrider.run(database.url, tasks, concurrency=3):
        commit(database, *[Task("T")] * 3)
        all_running.wait()
    assert [conn.closed for conn in set(opened)] == [True] * 3
    assert database.run("select distinct status from outbox_tasks") == [("DONE",)]


async def test_timeout_cancels_an_async_handler(database: Database) -> None:
    tasks, canceled = Tasks(), asyncio.Event()

    @tasks.handler("T")
    async def handle() -> None:
        try:
            await asyncio.Event().wait()
        finally:
            canceled.set()

    async with outrider.run(database.url, tasks, timeout=1):
        commit(database, Task("T"))
        await asyncio.wait_for(canceled.wait(), PATIENCE)
    assert database.run("select status, attempts from outbox_tasks") == [("PENDING", 1)]


def test_destination_without_its_table_fails_the_start(database: Database) -> None:
    tasks = Tasks()
    tasks.handler("T")(lambda: None)
    with new_database(database.server) as only_tasks:
        only_tasks.migrate("--set", "tasks,ops")
        with pytest.raises(OutriderError, match="create_tables"), outrider.run(only_tasks.url, tasks, to="log:"):
            pass


def test_dead_child_is_replaced(database, children, caplog):
    tasks, ran = Tasks(), threading.Event()
    tasks.handler("T")(ran.set)
    with outrider.run(database.url, tasks):
        children[0].kill()
        commit(database, Task("T"))
        assert ran.wait(PATIENCE)
    assert [child.returncode for child in children] == [-signal.SIGKILL, 0]
    message = "starting Outrider again: outrider embedded has ended (exit status -9)"
    assert ("outrider", logging.ERROR, message) in caplog.record_tuples


@pytest.fixture
def unreachable() -> Iterator[str]:
    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        yield f"postgres://app@127.0.0.1:{refusing.getsockname()[1]}/shop"


@pytest.mark.parametrize("is_waiting", [False, True])
async def test_canceled_start_leaves_no_child(unreachable, children, caplog, is_waiting):
    starting = asyncio.ensure_future(outrider.run(unreachable, to="log:").__aenter__())
    await asyncio.sleep(0)
    while is_waiting and not caplog.records and not starting.done():  # noqa: ASYNC110 (the log has no event)
        await asyncio.sleep(0.01)
    starting.cancel()
    with pytest.raises(asyncio.CancelledError):
        await starting
    assert [child.returncode for child in children] == [0]  # 1 if the wait had run out


def test_background_start_needs_no_database(unreachable: str, children: list[subprocess.Popen[bytes]]) -> None:
    with outrider.run(unreachable, to="log:", background_start=True):
        assert children[0].poll() is None
    assert [child.returncode for child in children] == [0]


@pytest.mark.parametrize("delay", [{"retry_delay": 0.01}, {"backoff": {"base": timedelta(milliseconds=10), "cap": 1}}])
def test_retry_options_reach_the_child(database: Database, delay: dict[str, object]) -> None:
    tasks, attempts = Tasks(), SimpleQueue()

    @tasks.handler("T")
    def handle(task: outrider.TaskRequest) -> None:
        attempts.put(task.last_attempt)
        raise outrider.Retry("again")

    with outrider.run(database.url, tasks, max_attempts=2, **delay):
        commit(database, Task("T"))
        assert [attempts.get(timeout=PATIENCE), attempts.get(timeout=25)] == [False, True]  # the default delay is 30 s


def test_schedule_and_launcher(database, caplog):
    caplog.set_level(logging.INFO, "outrider")
    tasks, ran = Tasks(), threading.Event()
    tasks.handler("Tick", every=timedelta(seconds=1))(ran.set)
    tasks.handler("Off", cron="-")(ran.clear)
    with outrider.run(database.url, tasks, rate="600/m", timeout=5, retention=timedelta(days=7)):
        assert ran.wait(PATIENCE)
        launcher = re.search(r"/\S+/outriderctl-[\w-]+", caplog.text)[0]
        assert "tasks" in subprocess.run([launcher, "status"], capture_output=True, text=True).stdout


def test_oversized_task_fails_only_itself(database):
    tasks, seen = Tasks(max_body=100), SimpleQueue()
    tasks.handler("T")(lambda payload: seen.put(payload))
    with outrider.run(database.url, tasks, concurrency=1):
        commit(database, Task("T", "x" * 500_000), Task("T", "small"))
        assert seen.get(timeout=PATIENCE) == "small"
    assert database.run("select status from outbox_tasks order by id") == [("FAILED",), ("DONE",)]


def test_prefetch_adds_no_handlers(database: Database) -> None:
    tasks, only_slot, done = Tasks(), threading.Lock(), threading.Semaphore(0)

    @tasks.handler("T")
    def handle() -> None:
        assert only_slot.acquire(blocking=False)
        time.sleep(0.005)
        only_slot.release()
        done.release()

    with outrider.run(database.url, tasks, concurrency=1, prefetch=4):
        commit(database, *[Task("T")] * 20)
        assert all(done.acquire(timeout=PATIENCE) for _ in range(20))
    assert database.run("select distinct status, attempts from outbox_tasks") == [("DONE", 1)]


def test_limits_reach_the_child_and_a_reported_cost_delays_its_type(database: Database, tmp_path: Path) -> None:
    tasks, only_slot, config = Tasks(), threading.Lock(), tmp_path / "outrider.yaml"
    config.write_text("workers: [{name: tasks, types: [{name: Free, group_rate: 1/h, cost: {estimate: 0}}]}]")
    tasks.handler("Paid")(lambda _, task: task.report_cost(10**9))

    @tasks.handler("Free")
    def handle() -> None:
        if not only_slot.acquire(blocking=False):
            raise outrider.Fail("another task is running")
        time.sleep(0.01)
        only_slot.release()

    def until(query: str) -> None:
        assert any(database.run("select pg_sleep(0.02)", query) for _ in range(50 * PATIENCE)), query

    cost = {"rate": "60000/m", "estimate": 0.5}
    with outrider.run(database.url, tasks, concurrency=4, shared_concurrency=1, cost=cost, config=config):
        commit(database, Task("Paid"))
        until("select 1 from outbox_task_rates where next_at / 1e6 - extract(epoch from now()) between 1800 and 3601")
        commit(database, Task("Paid"), *[Task("Free", group="g")] * 2, *[Task("Free")] * 4)
        until("select 1 from outbox_tasks where status in ('DONE', 'FAILED') having count(*) >= 6")
    rows = database.run("select task_type, group_key, status from outbox_tasks where status <> 'DONE' order by id")
    assert rows == [("Paid", "", "PENDING"), ("Free", "g", "PENDING")]


@pytest.mark.parametrize(
    "option",
    [
        {"concurrency": -1},
        {"prefetch": -1},
        {"rate": "fast"},
        {"timeout": "soon"},
        {"config": "absent"},
        {"shared_concurrency": -1},
        {"max_attempts": -1},
        {"retry_delay": "soon"},
        {"backoff": 2},
        {"backoff": {"factor": 2}},
        {"cost": 1500},
        {"cost": {"rate": "10/s"}},
        {"cost": {"rate": "10/s", "estimate": -1}},
        {"cost": {"rate": "10/s", "estimate": 1, "burst": 2}},
    ],
)
def test_wrong_option_fails_the_start(database, option):
    tasks = Tasks()
    tasks.handler("T")(lambda: None)
    with pytest.raises(OutriderError, match=next(iter(option))), outrider.run(database.url, tasks, **option):
        pass


def test_tasks_of_a_separate_schema_run(database: Database) -> None:
    tasks, ran = Tasks(), threading.Event()
    tasks.handler("T")(lambda: ran.set())
    with new_database(database.server) as separate:
        separate.migrate("--set", "tasks", "--schema", "jobs")
        with pytest.raises(OutriderError, match=r"schema public lacks.* in jobs"), outrider.run(separate.url, tasks):
            pass
        with outrider.run(separate.url, tasks, schema="jobs", create_tables=True):
            with separate.connect() as db:
                outrider.Outbox(schema="jobs").add_task(db, Task("T"))
            assert ran.wait(PATIENCE)
        assert separate.run("select tablename from pg_tables where schemaname = 'public'") == []


async def test_plain_block_is_refused_on_a_loop():
    with pytest.raises(ConfigurationError, match="async with"), outrider.run("unused"):
        pass


WORKER = """
import os, sys, outrider
tasks = outrider.Tasks()

@tasks.handler("T")
def handle():
    if os.fork() == 0:  # keeps the child's input open
        os.read(0, 1)
        os._exit(0)
    print("forked", flush=True)

outrider.run_forever(sys.argv[1], tasks, shutdown_wait=1)
"""


@pytest.mark.parametrize(("number", "status"), [(signal.SIGTERM, 0), (signal.SIGINT, 0), (signal.SIGKILL, -9)])
def test_child_ends_with_a_worker_that_has_forked(database, number, status):
    commit(database, Task("T"))
    command = [sys.executable, "-c", WORKER, database.url]
    env = os.environ | {"PYTHONPATH": str(Path(outrider.__file__).parents[1])}
    others = "select 1 from pg_stat_activity where datname = current_database() and pid <> pg_backend_pid()"
    with subprocess.Popen(command, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as worker:
        assert worker.stdout.readline() == b"forked\n"
        worker.send_signal(number)
        assert worker.wait(PATIENCE) == status
        assert any(not database.run("select pg_sleep(0.05)", others) for _ in range(20 * PATIENCE))


FORKING_SERVER = """
import multiprocessing, os, queue, sys, threading, outrider
tasks, results = outrider.Tasks(), queue.SimpleQueue()

@tasks.handler("T")
def handle():
    if os.fork() == 0:
        return "from the fork"
    os.wait()
    with multiprocessing.get_context("fork").Pool(1) as pool:
        results.put(pool.apply(abs, [-7]))
    return "from the worker"

with outrider.run(sys.argv[1], tasks):
    if os.fork() == 0:  # as in a worker of Gunicorn, whose exit leaves the block
        sys.exit()
    os.wait()
    print("forked", flush=True)
    print(results.get(timeout=60))
"""


def test_fork_neither_replies_nor_stops_the_child(database):
    env = os.environ | {"PYTHONPATH": str(Path(outrider.__file__).parents[1])}
    with subprocess.Popen([sys.executable, "-c", FORKING_SERVER, database.url], env=env, stdout=subprocess.PIPE) as app:
        assert app.stdout.readline() == b"forked\n"
        commit(database, Task("T"))
        assert (app.communicate(timeout=PATIENCE)[0], app.returncode) == (b"7\n", 0)
    with database.connect() as db:
        (task_id,) = db.execute("select task_id::text from outbox_tasks").fetchone()
        status = outrider.Outbox().find_task(db, task_id)
    assert (status.state, status.result) == ("Completed", "from the worker")


# Like Django's autoreloader, the main thread exits on SIGTERM, and the worker is a daemon thread.
STOPPED_WORKER = """
import asyncio, logging, signal, sys, threading, time, outrider
logging.basicConfig(stream=sys.stdout)
tasks, exiting = outrider.Tasks(), threading.Event()

@tasks.handler("T")
async def handle():
    print("running", flush=True)
    await asyncio.to_thread(exiting.wait)
    await asyncio.sleep(0.5)
    await asyncio.to_thread(print)  # needs a thread pool during the exit

if sys.argv[2] == "main":
    outrider.run_forever(sys.argv[1], tasks)
else:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(exiting.set()))
    threading.Thread(target=outrider.run_forever, args=[sys.argv[1], tasks], daemon=True).start()
    while True:
        time.sleep(1)
"""


def stop_after_first_line(url: str, thread: str, number: int) -> None:
    command = [sys.executable, "-c", STOPPED_WORKER, url, thread]
    env = os.environ | {"PYTHONPATH": str(Path(outrider.__file__).parents[1])}
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    with subprocess.Popen(command, env=env, start_new_session=True, **pipes) as worker:
        assert worker.stdout.readline()
        worker.send_signal(number)
        assert (worker.communicate(timeout=20)[1], worker.returncode) == (b"", 0)  # the wait would take 25 s
    with pytest.raises(ProcessLookupError):
        os.killpg(worker.pid, 0)


@pytest.mark.parametrize(
    ("thread", "number"), [("main", signal.SIGTERM), ("main", signal.SIGINT), ("other", signal.SIGTERM)]
)
def test_stop_ends_the_wait_for_the_database(unreachable: str, thread: str, number: int) -> None:
    stop_after_first_line(unreachable, thread, number)


def test_worker_in_another_thread_finishes_its_task_at_the_exit(database: Database) -> None:
    commit(database, Task("T"))
    stop_after_first_line(database.url, "other", signal.SIGTERM)
    assert database.run("select status, attempts from outbox_tasks") == [("DONE", 1)]
