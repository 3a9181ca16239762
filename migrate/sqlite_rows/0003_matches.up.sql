-- optional
-- changes: column outbox_row_relays.matches

-- A JSON object with the match expression of each destination that the relay serves.
alter table outbox_row_relays add column matches text;
