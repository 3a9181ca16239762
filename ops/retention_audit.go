package ops

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
)

const (
	retentionSetAction = "retention.set"
	// previousPeriods separates the new periods from the old ones in an entry's detail.
	previousPeriods = "; previously "
)

var errConcurrentEntry = errors.New("another process recorded its periods at the same time")

// auditPeriods records the periods unless the newest entry of the job already has them. A failure
// does not stop cleanup, because a role that predates the audit log cannot write to it.
func (c *Cleaner) auditPeriods(ctx context.Context) {
	err := c.recordPeriods(ctx)
	if errors.Is(err, errConcurrentEntry) {
		err = c.recordPeriods(ctx)
	}
	if err != nil && ctx.Err() == nil {
		log := c.cfg.Logger
		if sqldb.IsDenied(err) {
			log = log.With("hint", "compare the role's privileges with the output of: outrider migrate grants")
		}
		log.Warn("cannot record the retention periods in the audit log; the next cleanup run tries again", "error", err)
	}
}

func (c *Cleaner) recordPeriods(ctx context.Context) error {
	log := c.auditLog()
	if enabled, err := log.enabled(ctx); !enabled {
		return err
	}
	newest, err := c.db.Audit.Rows(ctx, opsdb.AuditFilter{Table: c.cfg.Job, Action: retentionSetAction}, 1)
	if err != nil {
		return err
	}
	r := AuditRecord{Action: retentionSetAction, Outcome: auditDone, Reason: "configuration", Detail: c.describePeriods()}
	var after int64
	if len(newest) > 0 {
		var previous AuditRecord
		_ = json.Unmarshal([]byte(newest[0].Details), &previous) // audit verify reports a damaged entry
		periods, _, _ := strings.Cut(previous.Detail, previousPeriods)
		if periods == r.Detail {
			return nil
		}
		after, r.Detail = newest[0].ID, r.Detail+previousPeriods+periods
	}
	return c.db.Transact(ctx, func(ctx context.Context, tx *sql.Tx) error {
		if err := log.Append(ctx, tx, Actor{Name: "cleanup", Origin: c.cfg.Owner}, r); err != nil {
			return err
		}
		n, err := c.db.Audit.CountAfter(ctx, tx, after, c.cfg.Job, retentionSetAction)
		if err == nil && n > 1 {
			return errConcurrentEntry
		}
		return err
	})
}

func describePeriod(d time.Duration) string {
	if d == 0 {
		return "forever"
	}
	return words.Duration(d)
}

func (c *Cleaner) describePeriods() string {
	if c.inboxKeep > 0 {
		return "inbox: " + describePeriod(c.inboxKeep)
	}
	p := c.cfg.Policy
	text := "published: " + describePeriod(p.Published) + ", discarded: " + describePeriod(p.Discarded)
	if p.Payloads > 0 {
		text += ", payloads: " + describePeriod(p.Payloads)
	}
	if p.Archive == nil {
		return text + ", without an archive"
	}
	if p.ArchiveKeep > 0 {
		return text + ", with an archive that is kept for " + describePeriod(p.ArchiveKeep)
	}
	return text + ", with an archive"
}
