"""The locks and privileges of unique tasks on MySQL."""

import pytest

from backends import BACKENDS, Backend, done
from outrider import ConfigurationError, Task
from servers import Database

MYSQL = [name for name, (server, *_) in BACKENDS.items() if server != "postgres"]


def tasks(*keys: str) -> list[Task]:
    return [Task("T", unique_key=key) for key in keys]


@pytest.mark.parametrize("db", MYSQL, indirect=True)
async def test_duplicate_locks_only_its_key(db: Backend) -> None:
    db.database.run("insert into outbox_tasks (task_type, unique_key) values ('T', '🎉 %s'), ('T', 'done')")
    async with db.begin() as tx:
        assert await done(db.Outbox().add_tasks(tx, tasks("x", "🎉 %s", "x"))) == 1
        db.database.run(
            "set innodb_lock_wait_timeout = 1",
            "insert into outbox_tasks (task_type) values ('T')",
            "update outbox_tasks set status = 'DONE' where task_type = 'T' and unique_now = 'done.'",
        )
        assert await done(db.Outbox().add_tasks(tx, tasks("done"))) == 1


@pytest.mark.parametrize("db", [name for name in MYSQL if "django" not in name], indirect=True)
async def test_keys_need_not_be_readable(db: Backend) -> None:
    admin, user = db.database, db.database.parts["database"]
    admin.run(f"create user {user}", f"grant insert, select (asked), update on outbox_tasks to {user}")
    try:
        db.database = Database(admin.server, f"mysql://{user}@{admin.url.rpartition('@')[2]}")
        async with db.begin() as tx:
            assert await done(db.Outbox().add_tasks(tx, tasks("k", "k"))) == 1
            with pytest.raises(ConfigurationError, match="outrider migrate grants"):
                await done(db.Outbox().cancel_task(tx, "T", "k"))
        assert admin.run("select asked from outbox_tasks") == [(1,)]
    finally:
        admin.run(f"drop user {user}")
