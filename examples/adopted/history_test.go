package adopted_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/store"
)

// deliver claims events as a relay does, and records them as published.
func (h *history) deliver(s rowStore, events int) {
	h.t.Helper()
	ctx := h.t.Context()
	session, err := s.Join(ctx, store.JoinParams{Relay: "test", TTL: time.Hour, Grace: time.Second, Destinations: []store.Destination{{Name: h.folder}}})
	h.check(err)
	leases, err := session.Acquire(ctx, store.AcquireParams{Destination: h.folder, Lanes: 64})
	h.check(err)
	claim, err := session.Claim(ctx, store.ClaimParams{Lease: leases[0], Kind: store.Fresh, MaxRecords: events, MaxBytes: 1 << 20, KeyShare: events, MaxExceptions: 1000})
	h.check(err)
	if claim == nil || len(claim.Records) != events {
		h.t.Fatalf("the claim is %+v, want %d events", claim, events)
	}
	h.check(session.Commit(ctx, store.CommitParams{Lease: leases[0], Start: []*store.Claim{claim}}))
	outcomes := slices.Repeat([]store.Outcome{{State: store.Published}}, events)
	h.check(session.Commit(ctx, store.CommitParams{Lease: leases[0], Settle: []store.Settlement{{Claim: claim, Outcomes: outcomes}}}))
	h.check(session.Leave(ctx))
}

// everydayWork has the commands, pages and jobs by name.
func (h *history) everydayWork() map[string]func() {
	var failed string
	h.withStore(func(s rowStore) {
		page, err := s.List(h.t.Context(), store.ListParams{State: store.Failed, Limit: 1})
		h.check(err)
		failed = page.Entries[0].Row
	})
	commands := map[string]string{
		"status": "FAILED", "doctor": "failed-events", "failures": "20", "redrive --all --dry-run": "20", "list --reverse": "ROW",
		"list --state failed": failed, "list --state pending": "more:", "show " + failed: "payload", "explain " + failed: "why", "trace " + failed: "next:",
	}
	if h.system == shopEvents {
		commands["list --where since:10s"] = ""
	}
	work := map[string]func(){
		"maintenance": func() { h.withStore(func(s rowStore) { h.check(s.Maintain(h.t.Context())) }) },
	}
	if h.system != websiteTasks {
		work["claim"] = func() { h.withStore(func(s rowStore) { h.deliver(s, 100) }) }
	}
	for command, want := range commands {
		work[command] = func() { h.output(want, strings.Fields(command)...) }
	}
	pages := []string{"/", "/events", "/events?state=failed", "/failures", "/keys", "/destinations", "/retention", "/relays", "/operations", "/audit"}
	for _, path := range testkit.Form(pages[:2], pages) {
		work["page "+path] = func() { h.page(path) }
	}
	return work
}

func TestRowsReadDoNotGrowWithHistory(t *testing.T) {
	t.Parallel()
	const few, many, backlog = 20_000, 200_000, 3000
	systems := []system{shopEvents, postgresOrders, mysqlOrders, websiteTasks}
	for _, s := range testkit.Form(systems[:2], systems) {
		t.Run(s.folder+"-"+s.kind, func(t *testing.T) {
			t.Parallel()
			h, age := newHistory(t, s), fmt.Sprint(many+backlog, " - i")
			if s == shopEvents {
				h.exec(advisedIndex(t))
			}
			h.add(many-few+1, many+backlog, fmt.Sprintf("case when i > %d then 'PENDING' when i %% 1000 = 0 then 'FAILED' else '%s' end", many, s.finished), age)
			h.addRecords()
			work, before := h.everydayWork(), map[string]int{}
			names := slices.Sorted(maps.Keys(work))
			for _, name := range names {
				before[name] = h.rowsRead(work[name])
			}
			h.add(1, many-few, "'"+s.finished+"'", age)
			h.addRecords()
			for _, name := range names {
				after := h.rowsRead(work[name])
				t.Logf("%s: %d rows, then %d", name, before[name], after)
				if after == 0 || after-before[name] > (many-few)/4 { // samples and plans vary with the size
					t.Errorf("%s reads %d rows with %d finished ones, and %d with %d", name, before[name], few, after, many)
				}
			}
		})
	}
}

// addOperations inserts replays in a state, with the numbers from first to last.
func (h *history) addOperations(first, last int, state string) {
	h.t.Helper()
	h.exec(fmt.Sprintf(`insert into outbox_operations (id, source, verb, state, details, owner, expires_at, created_at, started_at)
		with recursive n (i) as (select 0 union all select i + 1 from n where i < 99)
		select concat('op', i), '%s', 'replay', '%s', '{}', 'test', 4e15, i, i from (select %d + 100 * a.i + b.i as i from n a, n b) x where i <= %d`, h.table, state, first, last))
	h.exec(map[bool]string{false: "analyze", true: "analyze table"}[h.mysql] + " outbox_operations")
}

// replay releases up to store.MaxRows finished rows that follow a cursor, and returns the next cursor.
func (h *history) replay(after string, n int) (next string) {
	h.withStore(func(s rowStore) {
		page, err := s.Scan(h.t.Context(), store.ScanParams{After: after, Limit: n})
		h.check(err)
		p := store.ApplyParams{Action: store.Replay, Destination: page.Events[0].Destination}
		for _, e := range page.Events {
			p.Rows = append(p.Rows, e.Row)
		}
		changed, err := s.(store.SQLStore).Apply(h.t.Context(), p, nil)
		if err != nil || len(changed) != n {
			h.t.Fatalf("replayed %d of %d rows: %v", len(changed), n, err)
		}
		next = page.Next
	})
	return next
}

func TestRowsReadDoNotGrowWithEarlierReplays(t *testing.T) {
	t.Parallel()
	for _, s := range []system{postgresOrders, mysqlOrders} {
		t.Run(s.kind, func(t *testing.T) {
			t.Parallel()
			const earlier = 5000
			h := newHistory(t, s)
			h.add(1, earlier+100, "'PENDING'", "86400")
			h.withStore(func(s rowStore) { h.deliver(s, 100) })
			finish := func() {
				h.exec("update order_outbox set status = 'PUBLISHED', published_at = now() where id > 100")
				h.exec(map[bool]string{false: "vacuum analyze", true: "optimize table order_outbox"}[h.mysql])
			}
			status := func() {
				if out := h.output("replay op9999 is running", "status"); strings.Contains(out, "BREACHED") {
					t.Errorf("the replay is late:\n%s", out)
				}
			}
			next := h.replay("", 100)
			h.addOperations(9999, 9999, "running")
			finish()
			before := h.rowsRead(status)
			for range earlier / store.MaxRows {
				next = h.replay(next, store.MaxRows)
			}
			h.addOperations(1, earlier, "done")
			finish()
			after := h.rowsRead(status)
			t.Logf("%d rows, then %d", before, after)
			if after-before > earlier/2 {
				t.Errorf("status reads %d more rows after %d replays", after-before, earlier)
			}
		})
	}
}

func TestHistoryWithoutTheIndex(t *testing.T) {
	t.Parallel()
	const rows = 200_000
	h := newHistory(t, shopEvents)
	h.exec("alter table outbox_events set (autovacuum_enabled = off)")
	h.add(1, rows+100, fmt.Sprintf("case when i > %d then 'PENDING' when i %% 10000 = 0 then 'FAILED' else 'PUBLISHED' end", rows), fmt.Sprint(rows+100, " - i"))
	h.output("adopted-partial-index", "doctor")
	h.exec("update pg_class set reltuples = 2e6 where relname = 'outbox_events'")
	h.output("warning: the table has over a million rows", "adopt", "--check", "--table", h.table)
	if !strings.Contains(h.page("/events"), "Highest ID") {
		t.Error("the console does not name the order of IDs")
	}
	h.withStore(func(s rowStore) { h.deliver(s, 10) })
	for command, want := range map[string]string{"status": "20", "doctor": "index-missing", "failures": "20", "redrive --all --dry-run": "20", "list --state failed": "FAILED"} {
		const sequential = "select seq_tup_read from pg_stat_user_tables where relname = 'outbox_events'"
		var before int
		h.rowsRead(func() {
			before = h.number(sequential)
			if out := h.output(want, strings.Fields(command)...); !strings.Contains(strings.ReplaceAll(out, `\"`, `"`), advisedIndex(t)) {
				t.Errorf("%s does not advise the index:\n%s", command, out)
			}
		})
		scans := (h.number(sequential) - before) / rows
		t.Logf("%s: %d scans", command, scans)
		if scans < 1 || scans > 3 {
			t.Errorf("%s scans the table %d times", command, scans)
		}
	}
	h.withStore(h.checkCachedCounts)
	h.withStore(h.checkFailedScan)
	h.withStore(h.checkTimeout)
}

func (h *history) checkCachedCounts(s rowStore) {
	await := func(failed int64) {
		testkit.Eventually(h.t, func() error {
			status, err := s.QuickStatus(h.t.Context())
			h.check(err)
			d := status.Destinations[0]
			if d.Pending != (store.Count{N: 90}) || d.Failed == (store.Count{}) {
				h.t.Fatalf("%+v are pending, and %+v have failed", d.Pending, d.Failed)
			}
			if d.Failed != (store.Count{N: failed}) {
				return fmt.Errorf("%+v have failed, want %d", d.Failed, failed)
			}
			return nil
		})
	}
	first, err := s.QuickStatus(h.t.Context())
	h.check(err)
	if d := first.Destinations[0]; !d.FailedUnknown && d.Failed.N != 20 {
		h.t.Errorf("the first status has %+v failed rows", d.Failed)
	}
	await(20)
	h.exec("update outbox_events set status = 'PUBLISHED' where id = md5('10000')::uuid")
	await(19)

	h.exec("update outbox_events set status = 'FAILED' where id = md5('1')::uuid")
	page, err := s.Scan(h.t.Context(), store.ScanParams{States: []store.State{store.Failed}, Fresh: true})
	h.check(err)
	if len(page.Events) != 20 {
		h.t.Errorf("a fresh search finds %d failed rows", len(page.Events))
	}
}

// lockTable returns a transaction that blocks all queries of the table.
func (h *history) lockTable() *sql.Tx {
	tx, err := h.BeginTx(h.t.Context(), nil)
	h.check(err)
	_, err = tx.ExecContext(h.t.Context(), "lock table outbox_events")
	h.check(err)
	return tx
}

func (h *history) checkTimeout(s rowStore) {
	tx := h.lockTable()
	defer tx.Rollback()
	ctx, cancel := context.WithTimeout(h.t.Context(), time.Second)
	defer cancel()
	if _, err := s.CountFailures(ctx, "", 1); !strings.Contains(outrider.Hint(err), advisedIndex(h.t)) {
		h.t.Errorf("the error is %v, with the hint %q", err, outrider.Hint(err))
	}
}

// checkFailedScan cancels a store's first scan at the server.
func (h *history) checkFailedScan(s rowStore) {
	tx := h.lockTable()
	defer tx.Rollback()
	result := make(chan error, 1)
	go func() {
		_, err := s.CountFailures(h.t.Context(), "", 1)
		result <- err
	}()
	testkit.Eventually(h.t, func() error {
		if h.number("select count(pg_cancel_backend(pid)) from pg_stat_activity where datname = current_database() and wait_event = 'relation' and query like '%FAILED%'") == 0 {
			return errors.New("no scan is waiting")
		}
		return nil
	})
	if err := <-result; err == nil {
		h.t.Fatal("the canceled scan succeeded")
	}
	h.check(tx.Rollback())
	status, err := s.QuickStatus(h.t.Context())
	h.check(err)
	if d := status.Destinations[0]; !d.FailedUnknown {
		h.t.Errorf("without a scan, the status has %+v failed rows", d.Failed)
	}
}

func TestOldestEventCountsDuringABurst(t *testing.T) {
	t.Parallel()
	h := newHistory(t, shopEvents)
	h.add(1, 12_000, "'PENDING'", "0")
	h.exec("update outbox_events set event_type = 'PaymentCaptured' where event_key like '%0'")
	h.exec("update outbox_events set created_at = created_at - interval '2 h', event_type = 'OrderCreated' where id = (select id from outbox_events order by id desc limit 1)")
	out := h.output("", "status", "-o", "json")
	if !regexp.MustCompile(`"max_age_seconds": 300,\s+"age_seconds": 7\d\d\d`).MatchString(out) {
		t.Errorf("no SLA has the oldest event:\n%s", out)
	}
}

func TestOrderByTime(t *testing.T) {
	t.Parallel()
	for _, s := range []system{shopEvents, websiteTasks} {
		t.Run(s.kind, func(t *testing.T) {
			t.Parallel()
			h, other := newHistory(t, s), map[system]string{shopEvents: "UNMAPPED", websiteTasks: "PROCESSING"}[s]
			h.exec("create index by_time on " + s.table + " (status, created_at, id)")
			h.add(1, 100, fmt.Sprintf("case i %% 4 when 0 then 'PENDING' when 1 then 'FAILED' when 2 then '%s' else '%s' end", other, s.finished), "3600 * (i % 10)")
			if !strings.Contains(h.page("/events"), ">Newest<") {
				t.Error("the console does not offer the newest events")
			}
			h.withStore(func(s rowStore) {
				now := time.Now()
				h.checkOrder(s, store.ScanParams{ByTime: true, Descending: true}, 100)
				h.checkOrder(s, store.ScanParams{ByTime: true, States: []store.State{store.Failed, store.Pending}}, 50)
				h.checkOrder(s, store.ScanParams{ByTime: true, Since: now.Add(-150 * time.Minute)}, 30)
				h.checkOrder(s, store.ScanParams{Since: now.Add(-150 * time.Minute), Until: now.Add(-30 * time.Minute)}, 20)
			})
		})
	}
}

func TestTaskPagesOfWebsites(t *testing.T) {
	t.Parallel()
	h := newHistory(t, websiteTasks)
	h.add(1, 20, "'COMPLETED'", "60 * i")
	h.exec("update " + h.table + " set website_id = unhex(repeat('ab', 16)), status = 'PENDING', last_error_message = 'unreachable: connection refused' where id = unhex(md5(1))")
	page := h.page("/tasks")
	for text, want := range map[string]bool{"<code>abababab-abab-": true, ">Newest<": true, "<th>Unique key": false, "<th>Group": false} {
		if strings.Contains(page, text) != want {
			t.Errorf("the list has %q: %v", text, !want)
		}
	}
	h.withStore(func(s rowStore) { h.checkOrder(s, store.ScanParams{ByTime: true, Descending: true}, 20) })
	page = h.page("/event?id=c4ca4238-a0b9-2382-0dcc-509a6f75849b")
	if !strings.Contains(page, "See what to do") || strings.Contains(page, "outrider show") || strings.Count(page, "connection refused") != 1 {
		t.Errorf("the task's page has advice for the command line, or repeats the error:\n%s", page)
	}
}

// checkOrder reads all pages of a scan.
func (h *history) checkOrder(s rowStore, p store.ScanParams, want int) {
	h.t.Helper()
	var positions []string
	p.Limit = 7
	for more := true; more; more = p.After != "" {
		page, err := s.Scan(h.t.Context(), p)
		h.check(err)
		for _, e := range page.Events {
			if !p.ByTime {
				e.CreatedAt = time.Time{}
			}
			positions = append(positions, fmt.Sprint(e.CreatedAt.UnixMicro(), e.Row))
		}
		p.After = page.Next
	}
	if p.Descending {
		slices.Reverse(positions)
	}
	if len(positions) != want || !slices.IsSorted(positions) || len(slices.Compact(positions)) != want {
		h.t.Errorf("%+v returns %d rows, want %d in order: %v", p, len(positions), want, positions)
	}
}
