-- optional
-- changes: column outbox_relays.matches

-- Renewals queue behind a lock request that waits, so it must not wait long.
select set_config('outrider.lock_timeout', current_setting('lock_timeout'), true);
select set_config('lock_timeout', '200ms', true);

-- A JSON object with the match expression of each destination that the relay serves.
alter table outbox_relays add column matches text;

select set_config('lock_timeout', saved, true) from current_setting('outrider.lock_timeout') saved where saved <> '';
