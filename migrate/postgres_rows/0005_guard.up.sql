-- optional
-- changes: view outbox_guard_do_not_drop_outrider_state

-- A tool such as Alembic generates DROP TABLE for each table that has no model. This view makes that
-- statement fail, and the error shows its name. It has no columns, so it prevents no ALTER TABLE.
create view outbox_guard_do_not_drop_outrider_state as select from outbox_row_sources where false;
