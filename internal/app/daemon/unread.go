package daemon

import (
	"context"
	"time"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// The delay before each check for unread events triples from the first to the last. The first lets
// a relay that starts at the same time register its destinations.
const (
	firstUnreadDelay = 5 * time.Second
	lastUnreadDelay  = 5 * time.Minute
)

// warnOfUnreadEvents logs once that the outbox in a source's database has events but no destination.
// It ignores errors, because the source's own work reports an unavailable database.
func (d *Daemon) warnOfUnreadEvents(ctx context.Context, src config.Source) {
	if drivers.ReadsOutbox(d.options.Config, src) {
		return
	}
	db, _, err := drivers.OpenExistingDB(src)
	if err != nil {
		return
	}
	defer db.Close()
	for delay := firstUnreadDelay; ctxtime.Sleep(ctx, delay); delay = min(3*delay, lastUnreadDelay) {
		findings, err := drivers.UnreadEvents(ctx, db, src)
		for _, f := range findings {
			d.log.Warn(f.Message, "source", src.Name, "code", f.Code, "hint", f.Fix)
		}
		if len(findings) > 0 || sqldb.IsDenied(err) {
			return
		}
	}
}
