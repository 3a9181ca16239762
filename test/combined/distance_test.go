package combined

import (
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
)

// applyDelay puts a proxy before the database, if a delay is set.
func (db *database) applyDelay() {
	var err error
	db.delay, err = faults.Delay()
	check(db.t, err)
	if db.delay > 0 && db.url.Host != "" {
		db.proxy = faults.NewProxy(db.t, db.url.Host)
		db.proxy.SetDelay(db.delay)
		db.url.Host = db.proxy.Addr()
	}
}

// suspendDelay removes the delay in the short form, while a test only reads reports.
// Those make most of a scenario's round trips.
func (db *database) suspendDelay() (resume func()) {
	if db.proxy == nil {
		return func() {}
	}
	db.proxy.SetDelay(testkit.Form(0, db.delay))
	return func() { db.proxy.SetDelay(db.delay) }
}
