package dbserver

import (
	"crypto/sha256"
	"database/sql"
	"runtime"
	"sync"
	"weak"
)

// Trackers belong to the process, because it combines the results of pools that are opened
// separately: a bulk operation reads events through a store, and records them through a *sql.DB.
var (
	byDSN  sync.Map // hash of the DSN to *Tracker
	byPool sync.Map // weak.Pointer[sql.DB] to *Tracker
)

// For returns the Tracker that all connections with this DSN share.
func For(dsn string) *Tracker {
	found, _ := byDSN.LoadOrStore(sha256.Sum256([]byte(dsn)), newTracker())
	t, _ := found.(*Tracker)
	return t
}

// Register records that t admits the connections of pool, and returns pool.
func (t *Tracker) Register(pool *sql.DB) *sql.DB {
	key := weak.Make(pool)
	byPool.Store(key, t)
	runtime.AddCleanup(pool, func(key weak.Pointer[sql.DB]) { byPool.Delete(key) }, key)
	return pool
}

// Of returns the Tracker of a pool. It is nil for SQLite, and for a pool that the application opened.
func Of(pool *sql.DB) *Tracker {
	found, _ := byPool.Load(weak.Make(pool))
	t, _ := found.(*Tracker)
	return t
}
