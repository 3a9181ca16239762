package myconvert_test

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/stream/myconvert"
	"github.com/outrider-dev/outrider/internal/stream/myorder"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/mystore"
)

func (o *outbox) register(destination string) {
	o.exec(`insert into outbox_sources (source, destination, number) values ('outbox_events', ?, 7)`, destination)
}

// createTables runs the scripts of another migration tool.
func (o *outbox) createTables() {
	for _, script := range must(migrate.Scripts(options(migrate.Positions), 0)) {
		for _, statement := range script.Statements {
			o.exec(statement)
		}
	}
}

func (o *outbox) requireRowLayout() {
	o.t.Helper()
	if layout := o.layout(); layout != migrate.RowLayout {
		o.t.Fatalf("the layout is %s", layout)
	}
	must(mystore.Open(o.t.Context(), mystore.Config{DSN: o.dsn})).Close()
}

func TestTablesFromAnotherToolRequireTheConversion(t *testing.T) {
	onEachServer(t, func(t *testing.T, o *outbox) {
		o.register("first")
		o.createTables()
		o.createTables() // Flyway repeats a changed script
		o.requireRowLayout()
		err := migrate.Check(t.Context(), o.DB, options(migrate.Positions))
		if !errors.Is(err, migrate.ErrLayout) || !strings.Contains(outrider.Hint(err), "migrate up --set positions") {
			t.Fatalf("Check before the conversion: %v", err)
		}
		if got := must(o.convert()); !got.Converted || got.Destination != "first" || len(got.Steps) > 0 {
			t.Errorf("conversion: %+v", got)
		}
		if again := must(o.convert()); again.Converted {
			t.Errorf("second conversion: %+v", again)
		}
		for _, set := range []migrate.Set{migrate.Stream, migrate.Positions} {
			state := must(migrate.Status(t.Context(), o.DB, options(set)))
			if err := migrate.Check(t.Context(), o.DB, options(set)); err != nil || len(state.Drift) > 0 || state.Version != state.Newest {
				t.Errorf("set %s: %+v, %v", set, state, err)
			}
		}
	})
}

func TestRefusalsKeepTheRowLayout(t *testing.T) {
	onEachServer(t, func(t *testing.T, o *outbox) {
		refused := func(want string, destinations ...string) {
			t.Helper()
			if _, err := o.convert(destinations...); err == nil || !strings.Contains(err.Error(), want) {
				t.Fatalf("got %v, want %q", err, want)
			}
			o.requireRowLayout()
		}
		o.add("k-1")
		refused("no relay has registered a destination")
		o.register("first")
		refused(`serves the destination "first"`, "renamed", "second")
		o.exec(`alter table outbox_events partition by hash (id) partitions 2`)
		if _, err := o.convert("first"); err == nil || !strings.Contains(err.Error(), "is partitioned") {
			t.Fatalf("a partitioned table: %v", err)
		}
		o.exec(`alter table outbox_events remove partitioning`)
		// This failure comes after the row layout has been stopped.
		o.exec(`create trigger refuse before insert on outbox_stream_leases for each row signal sqlstate '45000' set message_text = 'disk full'`)
		refused("disk full", "first")
	})
}

func TestAnInterruptedConversionResumes(t *testing.T) {
	onEachServer(t, func(t *testing.T, o *outbox) {
		o.register("first")
		o.add("k-1", "k-2")
		o.exec(`update outbox_events set state = 'FAILED' where id = 1`)
		// A process that is killed before its transaction commits leaves this state.
		o.createTables()
		o.exec(`insert into outbox_migrations (set_name, version, name, checksum, fingerprint) values ('stream', 1000, 'converting', '', '')`)
		o.exec(`alter table outbox_exceptions change source ` + myconvert.FencedColumn + ` varchar(190) not null`)
		_, err := mystore.Open(t.Context(), mystore.Config{DSN: o.dsn})
		if !errors.Is(err, migrate.ErrLayout) || !strings.Contains(outrider.Hint(err), "resume it") {
			t.Fatalf("Open during the conversion: %v", err)
		}
		must(o.convert())
		if got := o.value(`select group_concat(id, ' ', state) from outbox_stream_exceptions`); got != "1 FAILED" || o.layout() != migrate.StreamLayout {
			t.Errorf("delivery state %q, layout %s", got, o.layout())
		}
	})
}

func TestTruncateAndDown(t *testing.T) {
	onEachServer(t, func(t *testing.T, o *outbox) {
		ctx := t.Context()
		o.add("k-1")
		must(o.convert("first"))
		if _, err := migrate.Down(ctx, o.DB, options(migrate.Stream)); !strings.Contains(outrider.Hint(err), "down --set positions") {
			t.Errorf("Down of the set stream: %v", err)
		}
		if _, err := migrate.Down(ctx, o.DB, options(migrate.Positions)); !errors.Is(err, migrate.ErrPending) {
			t.Errorf("Down with events: %v", err)
		}
		must(migrate.Truncate(ctx, o.DB, options("")))
		if leases := o.value(`select count(*) from outbox_stream_leases`); leases != "0" || o.layout() != migrate.StreamLayout {
			t.Errorf("after Truncate: %s leases, layout %s", leases, o.layout())
		}
		must(migrate.Down(ctx, o.DB, options(migrate.Positions)))
		o.requireRowLayout()

		must(migrate.Up(ctx, o.DB, options(migrate.Positions)))
		o.exec(`delete from outbox_migrations`) // as a test suite does
		must(migrate.Truncate(ctx, o.DB, options("")))
		if err := errors.Join(migrate.Check(ctx, o.DB, options(migrate.Stream)), migrate.Check(ctx, o.DB, options(migrate.Positions))); err != nil {
			t.Errorf("after the repair: %v", err)
		}
	})
}

// Rollbacks and cleanup leave more gaps in an old table than one statement reads.
func TestATableWithManyGaps(t *testing.T) {
	onEachServer(t, func(t *testing.T, o *outbox) {
		o.register("first")
		rows, id := make([]string, 10000), 0
		for i := range rows {
			id += 2 + i*i%7
			rows[i] = fmt.Sprintf("(%d, 'a', 'a', 'a', 'PUBLISHED')", id)
		}
		o.exec(`insert into outbox_events (id, aggregate_type, aggregate_id, event_type, state) values ` + strings.Join(rows, ","))
		must(o.convert())
		if base := o.value(`select base from outbox_stream_leases`); base != strconv.Itoa(id<<myorder.Shift) {
			t.Errorf("the lease starts at %s, but the last delivered row is %d", base, id)
		}
	})
}
