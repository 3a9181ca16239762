package rowstore_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// sagas is a table with times in Unix milliseconds.
type sagas struct {
	*database
	t     *testing.T
	table rowstore.Table
}

// newSagas creates a table, so that several tests can share a database.
func newSagas(t *testing.T, db *database, name string) *sagas {
	t.Helper()
	db.exec(t, `create table `+name+` (id integer primary key, k varchar(20) not null default 'a', payload varchar(20) default 'x',
		saga varchar(20) default 'CREATED', status varchar(20) not null default 'PENDING', attempts int not null default 0, runs int not null default 0,
		previous varchar(20), created_at bigint default 1000000000000, expires_at bigint, claimed_at bigint, done_at bigint)`)
	return &sagas{db, t, rowstore.Table{Name: name, AggregateID: "k", Payload: "payload", Attempts: "attempts", CreatedAt: "created_at", Status: &rowstore.Status{}}}
}

// run runs a statement in which TABLE stands for the table, and NOW for the database's time.
func (s *sagas) run(statement string) {
	s.t.Helper()
	s.exec(s.t, strings.NewReplacer("TABLE", s.table.Name, "NOW", `(`+nows[s.dialect]+`) / 1000`).Replace(statement))
}

func (s *sagas) expect(column, want string) {
	s.t.Helper()
	s.expectColumn(s.t, `select `+column+` from `+s.table.Name+` order by id`, want)
}

func (s *sagas) markClaims() {
	s.table.Status, s.table.ClaimedAt = &rowstore.Status{Publishing: "PUBLISHING", Failed: "FAILED"}, "claimed_at"
}

func (s *sagas) start() (store.Store, *leaseOwner) {
	s.t.Helper()
	opened := s.open(s.t, s.table)
	return opened, newLeaseOwner(s.t, opened)
}

// expectCounts compares the counts of Status.
func expectCounts(t *testing.T, s store.Store, want string) {
	t.Helper()
	status, err := s.(store.Inspector).Status(t.Context())
	noError(t, err)
	d := status.Destinations[0]
	if got := fmt.Sprintf("%d pending, %d scheduled, %d failed, %d expired", d.Pending.N, d.Scheduled.N, d.Failed.N, d.Expired.N); got != want {
		t.Fatalf("status has %s, want %s", got, want)
	}
}

// expectNotRequeued checks that an action refuses a row, and changes the rows in others.
func expectNotRequeued(t *testing.T, s store.Store, action store.Action, row string, others ...string) {
	t.Helper()
	changed, err := s.(store.SQLStore).Apply(t.Context(), store.ApplyParams{Action: action, Destination: "main", Rows: append(others, row)}, nil)
	if !errors.Is(err, store.ErrRowRejected) || !strings.Contains(err.Error(), "row "+row+": not requeued") || outrider.Hint(err) == "" ||
		strings.Join(changed, " ") != strings.Join(others, " ") {
		t.Fatalf("changed %v, want %v and an error for row %s: %v", changed, others, row, err)
	}
}

// settleFirst gives the first row an outcome, and leaves the other claimed rows unsent.
func (o *leaseOwner) settleFirst(outcome store.Outcome) {
	o.t.Helper()
	c := o.start()
	outcomes := []store.Outcome{outcome}
	for range c.Records[1:] {
		outcomes = append(outcomes, store.Outcome{State: store.Pending})
	}
	noError(o.t, o.Commit(o.t.Context(), o.settlement(c, outcomes...)))
}

func (o *leaseOwner) expectNothingDue() {
	o.t.Helper()
	c, err := o.Claim(o.t.Context(), store.ClaimParams{Lease: o.lease, Kind: store.Due, MaxRecords: 100, MaxBytes: 1 << 20})
	if err != nil || len(c.Records) > 0 {
		o.t.Fatalf("want no due row, got %+v: %v", c, err)
	}
}

func TestSelection(t *testing.T) {
	t.Parallel()
	onEach(t, `select 1`, func(t *testing.T, db *database) {
		for name, test := range map[string]func(*testing.T, *sagas){
			"matching": testOnlyMatchingRowsAreSent, "limited": testAttemptLimitInWhere, "failed": testFailedRowStopsMatching,
			"inplace": testRetryInPlaceStopsMatching, "foreign_claims": testForeignClaimsAreLeftAlone, "expiring": testExpiredRows,
			"young": testMinAge, "oldest": testOldestFirst, "written": testOnDelivery, "worked": testSelectedTasks, "unindexed": testOldestFirstWithoutIndex,
			"interrupted": testInterruptedRetryExpires, "retained": testRetentionKeepsUnselectedRows,
		} {
			t.Run(name, func(t *testing.T) { test(t, newSagas(t, db, "s_"+name)) })
		}
	}, "Postgres")
}

func testOnlyMatchingRowsAreSent(t *testing.T, s *sagas) { //nolint:thelper // the body of a subtest
	s.table.Where = "saga = 'CREATED' or saga = 'WHY?' -- a comment"
	s.run(`insert into TABLE (id, saga) values (1, 'DRAFT'), (2, null), (3, 'CREATED'), (4, 'WHY?')`)
	opened, o := s.start()
	expectCounts(t, opened, "2 pending, 0 scheduled, 0 failed, 0 expired")
	o.expectDelivery("3 4")
	expectReason(t, opened, "2", store.ReasonWhere)

	s.run(`update TABLE set saga = case id when 1 then 'CREATED' when 3 then 'DONE' else saga end`)
	c := o.start()
	s.run(`update TABLE set saga = 'DONE' where id = 1`) // during its delivery
	noError(t, o.Commit(t.Context(), o.settlement(c)))
	s.expect("status", "PUBLISHED PENDING PUBLISHED PUBLISHED")
	p, err := rowstore.PreviewTable(t.Context(), s.DB, s.dialect, s.table, 5)
	if err != nil || p.Delivered != 3 || p.Excluded != 1 || p.Due != 0 {
		t.Fatalf("preview is %+v: %v", p, err)
	}

	expectNotRequeued(t, opened, store.Replay, "3", "4")
	s.expect("status", "PUBLISHED PENDING PUBLISHED PENDING")
	if n, err := opened.(store.Operator).Skip(t.Context(), store.Target{ID: "2"}); n != 0 || err != nil {
		t.Fatalf("skipped %d rows that do not match: %v", n, err)
	}
	o.expectDelivery("4")
}

func testAttemptLimitInWhere(t *testing.T, s *sagas) { //nolint:thelper // the body of a subtest
	s.table.Where = "attempts < 5"
	s.run(`insert into TABLE (id) values (1), (2)`)
	opened, o := s.start()
	o.settleFirst(store.Outcome{State: store.Waiting, Attempts: 5, Class: "refused"})
	o.expectNothingDue()
	o.expectDelivery("2")
	expectReason(t, opened, "1", store.ReasonWhere)
	expectRetried(t, opened, "1", 1)
	o.expectDelivery("1")
}

func testFailedRowStopsMatching(t *testing.T, s *sagas) { //nolint:thelper // the body of a subtest
	s.table.Where = "attempts < 5 and saga = 'CREATED'"
	s.run(`insert into TABLE (id) values (1), (2)`)
	opened, o := s.start()
	o.settleFirst(store.Outcome{State: store.Failed, Attempts: 5, Class: "refused"})
	maintainOnce(t, opened)
	expectCounts(t, opened, "1 pending, 0 scheduled, 1 failed, 0 expired")
	o.expectDelivery("2")

	s.run(`update TABLE set saga = 'CANCELED' where id = 1`)
	expectNotRequeued(t, opened, store.Redrive, "1")
	s.expect("attempts", "5 0")
	s.run(`update TABLE set saga = 'CREATED'`)
	rowOperator{opened, t, "main"}.apply(store.Redrive, "1")
	o.claimOneDue()
}

func testRetryInPlaceStopsMatching(t *testing.T, s *sagas) { //nolint:thelper // the body of a subtest
	s.markClaims()
	s.table.Where = "saga = 'CREATED'"
	s.run(s.byDialect(`create unique index TABLE_idx on TABLE (k) where status = 'PENDING'`,
		`alter table TABLE add pending_k varchar(20) as (case when status = 'PENDING' then k end) stored, add unique (pending_k)`,
		`create unique index TABLE_idx on TABLE (k) where status = 'PENDING'`))
	s.run(`insert into TABLE (id) values (1)`)
	opened, o := s.start()
	c := o.start()
	s.run(`insert into TABLE (id) values (2)`)
	noError(t, o.Commit(t.Context(), o.settlement(c, store.Outcome{State: store.Failed, Attempts: 1, Class: "refused"})))
	s.run(`update TABLE set saga = 'CANCELED' where id = 1`)
	expectNotRequeued(t, opened, store.Redrive, "1")
	s.expect("status", "FAILED PENDING")

	s.run(`update TABLE set saga = 'CREATED'`)
	expectRetried(t, opened, "1", 1)
	s.run(`update TABLE set saga = 'CANCELED' where id = 1`)
	o.expectNothingDue()
	expectFailed(t, opened, "1:update_rejected")
	o.expectDelivery("2")
}

func testForeignClaimsAreLeftAlone(t *testing.T, s *sagas) { //nolint:thelper // the body of a subtest
	s.markClaims()
	s.table.Where = "saga = 'CREATED'"
	s.run(`insert into TABLE (id, saga, status, claimed_at) values (1, 'OTHER', 'PUBLISHING', 1), (2, 'CREATED', 'PUBLISHING', 1)`)
	maintainOnce(t, s.open(t, s.table))
	s.expect("status", "PUBLISHING PENDING")

	s.table.Where = "status = 'PENDING'" // no claimed row meets it
	maintainOnce(t, s.open(t, s.table))
	s.expect("status", "PENDING PENDING")
}

func testExpiredRows(t *testing.T, s *sagas) { //nolint:thelper // the body of a subtest
	s.table.ExpiresAt, s.table.Status.Discarded = "expires_at", "DISCARDED"
	s.run(`insert into TABLE (id, expires_at) values (1, NOW - 1000), (2, NOW + 9000000), (3, null)`)
	opened, o := s.start()
	o.settleFirst(store.Outcome{State: store.Waiting, Due: time.Hour, Attempts: 1, Class: "refused"})
	o.expectDelivery("")
	s.run(`update TABLE set expires_at = 1 where id = 2`)
	maintainOnce(t, opened)
	o.expectDelivery("3")
	s.run(`update TABLE set expires_at = 1 where id = 3`)
	expectCounts(t, opened, "0 pending, 0 scheduled, 0 failed, 2 expired")
	expectReason(t, opened, "2", store.ReasonExpired)
	p, err := rowstore.PreviewTable(t.Context(), s.DB, s.dialect, s.table, 5)
	if err != nil || p.Delivered != 1 || p.Expired != 2 || p.Due != 0 {
		t.Fatalf("preview is %+v: %v", p, err)
	}

	if n, err := opened.(store.Operator).Retry(t.Context(), store.Target{ID: "1"}); n != 0 || !errors.Is(err, store.ErrRowRejected) {
		t.Fatalf("retried %d expired rows: %v", n, err)
	}
	if n, err := opened.(store.Operator).Skip(t.Context(), store.Target{ID: "1"}); n != 1 || err != nil {
		t.Fatalf("skipped %d expired rows: %v", n, err)
	}
	s.expect("status", "DISCARDED PENDING PUBLISHED")
}

func testInterruptedRetryExpires(t *testing.T, s *sagas) { //nolint:thelper // the body of a subtest
	s.table.ExpiresAt = "expires_at"
	s.run(`insert into TABLE (id) values (1), (2)`)
	opened, o := s.start()
	o.settleFirst(store.Outcome{State: store.Waiting, Attempts: 1, Class: "refused"})
	noError(t, o.Commit(t.Context(), store.CommitParams{Lease: o.lease, Start: []*store.Claim{o.claimOneDue()}}))
	s.run(`update TABLE set expires_at = 1 where id = 1`)
	noError(t, o.Leave(t.Context()))
	newLeaseOwner(t, opened).expectDelivery("2")
	expectReason(t, opened, "1", store.ReasonExpired)
}

func testMinAge(t *testing.T, s *sagas) { //nolint:thelper // the body of a subtest
	s.table.MinAge = time.Hour
	s.run(`insert into TABLE (id, k, created_at) values (1, 'a', NOW), (2, 'a', 1), (3, 'b', 1), (4, 'b', null), (5, 'b', NOW)`)
	opened, o := s.start()
	o.expectDelivery("3 4")
	expectCounts(t, opened, "1 pending, 2 scheduled, 0 failed, 0 expired")
	page, err := opened.(store.Inspector).List(t.Context(), store.ListParams{State: store.Scheduled})
	if err != nil || len(page.Entries) != 2 || page.Entries[0].Reason != store.ReasonMinAge || page.Entries[0].DueIn <= 0 {
		t.Fatalf("scheduled rows are %+v: %v", page.Entries, err)
	}
	noError(t, o.Leave(t.Context()))

	// Only the watcher can wake this relay.
	s.table.MinAge = 500 * time.Millisecond
	s.run(`delete from TABLE where id = 5`)
	s.run(`update TABLE set created_at = NOW where id = 1`)
	sk := memsink.New(memsink.Config{})
	relays(t, s.open(t, s.table), sk, func(c *relay.Config) { c.SafetyPoll, c.MaintainEvery = time.Hour, time.Hour })
	s.until(t, "all rows are sent", `select count(*) = 4 from `+s.table.Name+` where status = 'PUBLISHED'`)
	if got := sk.Messages(); len(got) != 2 || got[0].Row != "1" {
		t.Fatalf("sent %+v, want rows 1 and 2", got)
	}
}

func testOldestFirst(t *testing.T, s *sagas) { //nolint:thelper // the body of a subtest
	s.table.Unordered, s.table.AlsoPending = true, []string{"RETRY"}
	s.run(`insert into TABLE (id, created_at, runs, status) values (1, 30, 2, 'PENDING'), (2, 10, 3, 'RETRY'), (3, 20, 1, 'PENDING')`)
	p, err := rowstore.PreviewTable(t.Context(), s.DB, s.dialect, s.table, 1)
	if err != nil || len(p.First) != 1 || p.First[0].Record.Row != "2" {
		t.Fatalf("preview is %+v: %v", p, err)
	}
	_, o := s.start()
	o.expectDelivery("2 3 1")
	noError(t, o.Leave(t.Context()))

	s.table.Order = []string{"runs"}
	s.run(`update TABLE set status = 'PENDING'`)
	_, o = s.start()
	o.expectDelivery("3 1 2")
}

func testOldestFirstWithoutIndex(t *testing.T, s *sagas) { //nolint:thelper // the body of a subtest
	s.table.Unordered = true
	s.run(`insert into TABLE (id) values (1)`)
	for n := 1; n <= 5000; n *= 2 {
		s.run(fmt.Sprintf(`insert into TABLE (id) select id + %d from TABLE`, n))
	}
	advice := func() (statement string) {
		d, err := s.open(t, s.table).(store.SQLStore).Diagnose(t.Context())
		noError(t, err)
		for _, f := range d.Findings {
			if f.Code == "index-missing" {
				_, statement, _ = strings.Cut(f.Fix, "run: ")
			}
		}
		return statement
	}
	statement := advice()
	if statement == "" {
		t.Fatal("no index is recommended")
	}
	s.exec(t, statement)
	if again := advice(); again != "" {
		t.Fatalf("the index is still recommended: %s", again)
	}
}

func testOnDelivery(t *testing.T, s *sagas) { //nolint:thelper // the body of a subtest
	s.table.Where = "saga = 'CREATED'"
	s.table.OnDelivery = map[string]string{"saga": "STARTED", "attempts": "0", "expires_at": "NULL", "runs": rowstore.SQL("runs + 1"), "previous": rowstore.SQL("status")}
	s.run(`insert into TABLE (id, k, attempts, expires_at) values (1, 'a', 2, 7), (2, 'b', 2, 7), (3, 'c', 2, 7)`)
	opened, o := s.start()
	c := o.start()
	s.run(`update TABLE set payload = 'changed' where id = 2`)
	noError(t, o.Commit(t.Context(), o.settlement(c, store.Outcome{State: store.Failed, Attempts: 3, Class: "refused"})))
	s.expect("runs", "0 0 1")
	o.expectDelivery("2")
	rowOperator{opened, t, "main"}.apply(store.Discard, "1")
	s.expect("saga", "CREATED STARTED STARTED")
	s.expect("attempts + coalesce(expires_at, 0)", "10 0 0")
	s.expect("runs", "0 1 1")
	s.expect("coalesce(previous, '-')", "- PENDING PENDING")
	expectNotRequeued(t, opened, store.Replay, "2")

	if s.dialect == outrider.Postgres { // the others convert the value
		s.table.OnDelivery = map[string]string{"runs": rowstore.SQL("saga")}
		_, err := s.open(t, s.table).Join(t.Context(), store.JoinParams{Relay: "r", TTL: time.Hour, Grace: time.Hour, Destinations: []store.Destination{{Name: "main"}}})
		if err == nil || !strings.Contains(err.Error(), `"runs" is of type integer`) {
			t.Fatalf("a relay that cannot write on_delivery started: %v", err)
		}
	}
}

func testSelectedTasks(t *testing.T, s *sagas) { //nolint:thelper // the body of a subtest
	s.markClaims()
	s.table.Workers, s.table.Where, s.table.ExpiresAt, s.table.MinAge = true, "saga = 'CREATED'", "expires_at", time.Hour
	s.table.OnDelivery = map[string]string{"saga": "STARTED"}
	s.run(`insert into TABLE (id, saga, status, claimed_at, expires_at, created_at) values (1, 'OTHER', 'PENDING', null, null, 1),
		(2, 'CREATED', 'PENDING', null, 1, 1), (3, 'CREATED', 'PENDING', null, null, NOW), (4, 'CREATED', 'PENDING', null, null, 1),
		(5, 'OTHER', 'PUBLISHING', 1, null, 1), (6, 'CREATED', 'PUBLISHING', 1, 1, 1), (7, 'CREATED', 'PUBLISHING', 2, null, 1)`)
	q := s.tasks(t, s.table, time.Second)
	noError(t, q.End(t.Context(), take(t, q), store.Outcome{State: store.Published}))
	noError(t, q.Complete(t.Context(), s.DB, take(t, q), ""))
	if rest := takeAll(t, q); rest != "" {
		t.Fatalf("also claimed %s", rest)
	}
	s.expect("status", "PENDING PENDING PENDING PUBLISHED PUBLISHING PENDING PUBLISHED")
	s.expect("saga", "OTHER CREATED CREATED STARTED OTHER CREATED STARTED")
}

func testRetentionKeepsUnselectedRows(t *testing.T, s *sagas) { //nolint:thelper // the body of a subtest
	s.table.Status, s.table.PublishedAt, s.table.Where, s.table.ExpiresAt = nil, "done_at", "saga = 'CREATED'", "expires_at"
	s.table.OutsideWhere = "delete"
	s.run(`insert into TABLE (id, saga, expires_at, done_at) values (1, 'OTHER', null, null), (2, null, null, null), (3, 'CREATED', 1, null),
		(0, 'STARTED', 1, 1000000000000)`)
	opened, _ := s.start()
	archived := s.cleaner(t, s.table).run(afterWeek, 1)
	s.expect("id", "1 2 3")
	if _, err := opened.(store.SQLStore).Reinsert(t.Context(), "main", archived, nil, nil); !errors.Is(err, store.ErrRowRejected) {
		t.Fatalf("replaying a row that does not match returned %v", err)
	}
	s.expect("id", "1 2 3")
}

func TestSelectionSettingsAreChecked(t *testing.T) {
	t.Parallel()
	db := onSQLite(t)
	base := newSagas(t, db, "sagas").table
	for want, change := range map[string]func(*rowstore.Table){
		"min_age: requires created_at":          func(m *rowstore.Table) { m.MinAge, m.CreatedAt = time.Second, "" },
		`expires_at: column "no" does not`:      func(m *rowstore.Table) { m.ExpiresAt = "no" },
		"several statements":                    func(m *rowstore.Table) { m.Where = "1 = 1; select 1" },
		"cannot be used with delivered: delete": func(m *rowstore.Table) { m.Delivered, m.OnDelivery = "delete", map[string]string{"saga": "x"} },
		"cannot be used with delivered: note":   func(m *rowstore.Table) { m.Status, m.OnDelivery = nil, map[string]string{"saga": "x"} },
		"already writes column status":          func(m *rowstore.Table) { m.OnDelivery = map[string]string{"status": "x"} },
		"also mapped as payload":                func(m *rowstore.Table) { m.OnDelivery = map[string]string{"payload": "NULL"} },
		`on_delivery.runs: "x" is not a valid`:  func(m *rowstore.Table) { m.OnDelivery = map[string]string{"runs": "x"} },
		`on_delivery.no: column "no" does not`:  func(m *rowstore.Table) { m.OnDelivery = map[string]string{"no": "x"} },
	} {
		table := base
		change(&table)
		if err := rowstore.Check(t.Context(), db.DB, db.dialect, table); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
