package history

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/rowstore/internal/mapping"
	"github.com/outrider-dev/outrider/rowstore/internal/state"
)

const (
	// reportKept is how long status shows the last report.
	reportKept = 7 * 24 * time.Hour

	requeueFix = "insert a new row for each event, or change a mapped event_id together with the row"
)

// requeueReport names the rows that were last sent again with their old event IDs. It is stored in
// the table's row of {sources}, because such a row is pending only for a moment. The migration that
// adds the fingerprints also adds its columns; without them, the rows are only logged.
type requeueReport struct {
	o       *state.Outbox
	records *Records
}

// add replaces the report. A failure is logged, because it must not delay delivery.
func (r requeueReport) add(ctx context.Context, db *state.DB, keys []mapping.SortKey) {
	if len(keys) == 0 {
		return
	}
	o := r.o
	slices.Sort(keys)
	rows := o.Keys.Describe(keys)
	o.Log.Warn("delivered row is pending again with its old event ID, so a consumer that drops duplicates misses any new content",
		"table", o.Name, "rows", rows, "hint", requeueFix)
	if !r.records.log.HasFingerprints() {
		return
	}
	err := db.Write(ctx, func(t *state.Tx) error {
		_, err := t.Exec(`update {sources} set requeued_rows = ?, requeued_at = `+t.Now()+` where source = ?`, rows, o.Source)
		return err
	})
	if err != nil && ctx.Err() == nil {
		o.Log.Warn("cannot record the rows that are pending again", "table", o.Name, "error", err)
	}
}

func (r requeueReport) warning(ctx context.Context) (warning string, err error) {
	o, log := r.o, r.records.log
	if !r.records.tracksContent() {
		return "", nil
	}
	// A process without a relay has no maintenance that would notice a migration.
	if !log.HasFingerprints() {
		if err := log.Refresh(ctx, through(o.DB.Read)); err != nil || !log.HasFingerprints() {
			return "", err
		}
	}
	err = o.DB.Rows(ctx, func(result *sql.Rows) error {
		var rows string
		var at int64
		err := result.Scan(&rows, &at)
		warning = fmt.Sprintf("table %s, %s: sent again with the old event ID at %s, so a consumer that drops duplicates has missed any new content; %s",
			o.Name, rows, time.UnixMicro(at).UTC().Format("2006-01-02 15:04 MST"), requeueFix)
		return err
	}, `select requeued_rows, requeued_at from {sources} where source = ? and requeued_at > `+o.NowPlus(-reportKept), o.Source)
	if err != nil && log.Refresh(ctx, through(o.DB.Read)) == nil && !log.HasFingerprints() {
		return "", nil // the migration was reverted
	}
	return warning, err
}
