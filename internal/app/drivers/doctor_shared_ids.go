package drivers

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/storekit/rowid"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
)

// idSeedTimeout limits the wait for the other sources, which are queried concurrently.
const idSeedTimeout = 3 * time.Second

// eventIDs reports IDs that depend on a counter, and the other sources that would send the same ones.
func (s sourceChecks) eventIDs(ctx context.Context) ([]ops.Finding, error) {
	findings, err := checkEventIDs(ctx, s.source)
	others := slices.DeleteFunc(s.config.WithTaskTables(s.config.Sources...), func(other config.Source) bool { return !canShareIDs(s.source, other) })
	if err != nil || len(findings) == 0 || len(others) == 0 {
		return findings, err
	}
	seed, err := readIDSeed(ctx, s.source)
	if err != nil {
		return findings, err
	}
	if names := sharingIDs(s.source, seed, others, idSeeds(ctx, others)); len(names) > 0 {
		findings = append(findings, ops.Finding{Code: "ids-shared", Message: sharedIDsMessage(s.source, names), Fix: findings[0].Fix})
	}
	return findings, nil
}

// SharedIDWarnings describes each group of sources of c that would send the same IDs. It omits a
// source that cannot be read.
func SharedIDWarnings(ctx context.Context, c *config.Config) (warnings []string) {
	sources := c.WithTaskTables(c.Sources...)
	seeds := idSeeds(ctx, sources)
	for i, src := range sources {
		if names := sharingIDs(src, seeds[i], sources, seeds); len(names) > 0 && slices.Index(seeds, seeds[i]) == i {
			warnings = append(warnings, sharedIDsMessage(src, names))
		}
	}
	return warnings
}

func sharedIDsMessage(src config.Source, others []string) string {
	kind := "event"
	if src.IsTasks() {
		kind = "task"
	}
	return fmt.Sprintf("sources %s and %s make the same %s ID from the same integer, so a consumer of several of them would drop different %[3]ss as duplicates",
		src.Name, strings.Join(others, ", "), kind)
}

// canShareIDs is false for two sources of one table, whose equal IDs belong to the same rows.
func canShareIDs(a, b config.Source) bool {
	sameTable := a.SameDatabase(b) && a.PostgresSchema() == b.PostgresSchema() && a.TableName() == b.TableName()
	return a.Name != b.Name && a.IsTasks() == b.IsTasks() && !sameTable
}

// sharingIDs returns the names of the sources whose seed is that of src.
func sharingIDs(src config.Source, seed string, sources []config.Source, seeds []string) (names []string) {
	for i, other := range sources {
		if seed != "" && seeds[i] == seed && canShareIDs(src, other) {
			names = append(names, other.Name)
		}
	}
	return names
}

// idSeeds returns the seed of each source, or "" if its IDs do not depend on a counter or it cannot be
// read. The checks of that source report the error.
func idSeeds(ctx context.Context, sources []config.Source) []string {
	return readSeeds(ctx, sources, func(ctx context.Context, src config.Source) (string, error) {
		if counted, err := checkEventIDs(ctx, src); err != nil || len(counted) == 0 {
			return "", err
		}
		return readIDSeed(ctx, src)
	})
}

func readSeeds(ctx context.Context, sources []config.Source, read func(context.Context, config.Source) (string, error)) []string {
	ctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(idSeedTimeout))
	defer cancel()
	seeds := make([]string, len(sources))
	var queries sync.WaitGroup
	for i, src := range sources {
		queries.Go(func() { seeds[i], _ = read(ctx, src) })
	}
	queries.Wait()
	return seeds
}

// readIDSeed identifies what a source combines with a counter to make an ID. That is usually a random
// value, which a clone of the database inherits. It returns "" if none has been chosen yet, or if
// the IDs also depend on the rows themselves.
func readIDSeed(ctx context.Context, src config.Source) (string, error) {
	adopted := TableSet(src) == migrate.Rows
	if adopted && src.Table.EventID != "" { // the integer is sent unchanged; equal names indicate shards
		_, table := rowstore.CutName(src.Table.Name)
		return "table " + table, nil
	}
	db, dialect, err := OpenExistingDB(src)
	if err != nil {
		return "", err
	}
	defer db.Close() // nothing was written
	catalog := capture.DB{DB: db, Dialect: dialect}
	var number int64
	switch {
	case src.Captured != nil:
		return catalog.IDNamespace(ctx, CaptureSpec(src))
	case adopted && src.SQLite != nil:
		_, table := rowstore.CutName(src.Table.Name)
		err = db.QueryRowContext(ctx, `select number from outbox_row_sources where source = ? collate nocase`, table).Scan(&number)
	case adopted:
		var r capture.Registration
		schema, table := rowstore.CutName(src.Table.Name)
		r, err = catalog.Registration(ctx, schema, table)
		number = r.Number
	case TableSet(src) == migrate.Tasks:
		err = db.QueryRowContext(ctx, `select number from outbox_task_sources where source = 'outbox_tasks'`).Scan(&number)
	default:
		err = db.QueryRowContext(ctx, `select number from outbox_sources where source = 'outbox_events'`).Scan(&number)
	}
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return "", fmt.Errorf("read the number from which IDs derive: %w", err)
	}
	if number == 0 || rowid.IsStamped(number) {
		return "", nil
	}
	return strconv.FormatInt(number, 10), nil
}
