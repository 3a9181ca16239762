package pgschema

const (
	// MarkPooled is part of every transaction that package pglogin runs through a pooler.
	MarkPooled = `set local outrider.pooled = on`

	// Pooled is the condition that the transaction runs through a pooler, and must leave no state in the session.
	Pooled = `coalesce(pg_catalog.current_setting('outrider.pooled', true) = 'on', false)`

	// PooledServer is the value of outbox_row_relays.server for a relay behind a pooler. Relays of all
	// versions ignore the lock of a relay on another server, and wait for its row to expire.
	PooledServer = `'pooler'`

	// StreamRelayRunning is the condition on a row of outbox_relays that the relay may be running.
	// A relay behind a pooler has a negative number and holds no lock.
	StreamRelayRunning = `case when lock < 0 then expires_at >= clock_timestamp() else not pg_try_advisory_xact_lock_shared(lock) end`

	// RowRelayRunning is the same condition on a row of outbox_row_relays.
	RowRelayRunning = `case when server = ` + PooledServer + ` then expires_at > extract(epoch from clock_timestamp()) * 1000000
		else not pg_try_advisory_xact_lock_shared(relay) end`
)
