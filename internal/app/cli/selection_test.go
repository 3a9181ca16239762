package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/ops"
)

// newSagaDB returns an adopted table on SQLite whose mapping selects rows, and its configuration file.
func newSagaDB(t *testing.T, mappingKeys, retention string) (*redriveDB, string) {
	t.Helper()
	r := &redriveDB{retentionDB: newRetentionDB(t, "sqlite"), t: t}
	r.migrate(t, "rows", "ops")
	r.exec(t, `create table sagas (id integer primary key autoincrement, payload text default 'x', status text not null default 'PENDING',
		saga text default 'CREATED', created_at bigint default 1000000000000, expires_at bigint)`)
	r.destinations = `{name: orders, log: {}}`
	r.mapping = `table: {name: sagas, payload: payload, created_at: created_at, unit: ms, status: {failed: FAILED, discarded: DROPPED}, ` +
		`where: "saga = 'CREATED'", outside_where: delete, expires_at: expires_at, ` + mappingKeys + `}`
	file := r.config(t, retention)
	r.on = []string{"-c", file}
	return r, file
}

func TestUnselectedRowsAreExplainedAndDiscarded(t *testing.T) {
	t.Parallel()
	r, file := newSagaDB(t, "min_age: 1h", "")
	r.exec(t, `insert into sagas (id, saga, expires_at) values (1, 'DRAFT', 1), (2, 'CREATED', 1), (3, 'CREATED', 1), (5, 'CREATED', null);
		insert into sagas (id, created_at) values (4, unixepoch() * 1000);
		insert into sagas (id, status) values (6, 'FAILED')`)
	p := startRetentionRelay(t, file)
	testkit.Until(t, "the due row is sent", func() bool { return r.count(t, "sagas where status = 'PUBLISHED'") == 1 })
	p.stop(t)

	for row, want := range map[string]struct{ state, reason, code string }{
		"1": {"UNKNOWN", "it does not meet the condition in where", "unmatched"},
		"2": {"UNKNOWN", "expired", "expired"},
		"4": {"SCHEDULED", "younger than min_age", "scheduled"},
	} {
		r.expect(exitOK, want.reason, "list", "--where", "row:"+row)
		r.expect(exitOK, want.reason, "show", row)
		x := resultOf[ops.Explanations](r, "explain", row).Explanations[0]
		if x.Event.State != want.state || x.Event.Reason != want.reason || x.Reasons[len(x.Reasons)-1].Code != want.code {
			t.Errorf("row %s is explained as %+v, want %+v", row, x, want)
		}
	}
	for _, row := range []string{"1", "2"} {
		r.expect(exitOK, "UNCHANGED", "explain", row)
		r.expect(exitOK, "yes. No attempt is recorded.", "explain", row)
	}
	r.expect(exitOK, "does not meet the condition", "list", "--where", "state:unknown !state:expired")

	next := "outrider discard --where state:expired --dry-run -c " + file
	r.expect(exitOK, next, "status")
	if findings := fmt.Sprint(doctorFindings(t, r.on...)); !strings.Contains(findings, "rows-expired") || !strings.Contains(findings, next) {
		t.Errorf("doctor does not give the next step: %s", findings)
	}
	for filter, want := range map[string]int64{"state:unknown": 2, "state:expired,failed": 3, "type:*": 1} {
		if got := resultOf[ops.Preview](r, "discard", "--where", filter, "--dry-run").Events; got != want {
			t.Errorf("%s selects %d rows, want %d", filter, got, want)
		}
	}

	token := r.token("discard", "--where", "state:expired")
	r.exec(t, "update sagas set expires_at = null where id = 3")
	r.expect(exitRefused, "the token is stale", "discard", "--token", token, "--reason", "test")
	r.exec(t, "update sagas set expires_at = 1 where id = 3")
	r.perform("discard", "--where", "state:expired")
	r.wantCount(t, "sagas where (status = 'DROPPED') = (id in (2, 3))", 6)
	wantFindings(t, "-rows-expired", r.on...)
}

func TestArchiveReplayFailsOnlyUnselectedRow(t *testing.T) {
	t.Parallel()
	r, file := newSagaDB(t, "unordered: true", "published: 1s, ARCHIVE")
	r.exec(t, `with recursive n(i) as (select 1 union all select i + 1 from n where i < 6)
		insert into sagas (id, status, saga) select i, 'PUBLISHED', case i when 4 then 'STARTED' else 'CREATED' end from n`)
	p := startRetentionRelay(t, file)
	testkit.Until(t, "the rows are archived", func() bool { return r.count(t, "sagas") == 0 })
	p.stop(t)
	defer startRetentionRelay(t, r.config(t, "")).stop(t)

	token := r.token("replay", "--from-archive", "--all", "--rate", "1000000/s")
	r.run(exitPartial, "replay", "--token", token, "--reason", "test")
	if got := r.operation(token).Progress; got.Succeeded != 5 || got.Failed != 1 {
		t.Errorf("the progress is %+v, want 5 sent rows and 1 failure", got)
	}
	r.wantCount(t, "sagas where status = 'PUBLISHED' and id <> 4", 5)
	r.wantCount(t, "sagas", 5)
	r.wantCount(t, "outbox_operation_items where detail like '%row 4: not requeued%'", 1)
}

func TestDoctorReportsOtherRowsOfLibrary(t *testing.T) {
	t.Parallel()
	r := newRetentionDB(t, "sqlite")
	r.migrate(t, "rows")
	r.exec(t, `create table event_publication (id text primary key, listener_id text, event_type text, serialized_event text,
			publication_date timestamp, completion_date timestamp);
		insert into event_publication values ('a', 'Mails.on', 'E', '{}', '2020-01-01 00:00:00', null)`)
	const mapping = "table: {name: event_publication, payload: serialized_event, published_at: completion_date"
	wantFindings(t, "adopted-library-rows", "-c", r.ownerConfig(t, mapping+"}"))
	wantFindings(t, "-adopted-library-rows", "-c", r.ownerConfig(t, mapping+`, where: "listener_id like '%Externalizer%'"}`))
}
