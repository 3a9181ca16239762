package rowstore_test

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// These tests pin the values in the delivery state table, which processes of different releases share.

const pinnedID = "0b5c1f0e-7d1c-4a52-9a55-3f3c1c0f6a11"

// pinnedTable creates a table with one row. It rejects the status named in the column forbid.
func (db *database) pinnedTable(t *testing.T) rowstore.Table {
	t.Helper()
	db.exec(t, `create table pinned (id integer primary key, uid varchar(36), k varchar(20), payload text, status varchar(20) not null default 'PENDING',
		attempts smallint not null default 0, claimed_at bigint, done_at bigint, why text, result text, forbid varchar(20), check (status <> forbid))`)
	db.exec(t, `insert into pinned (id, uid, k, payload) values (1, '`+pinnedID+`', 'key', '1')`)
	return rowstore.Table{Name: "pinned", EventID: "uid", Type: "=T", AggregateID: "k", Payload: "payload", Attempts: "attempts", ClaimedAt: "claimed_at",
		PublishedAt: "done_at", Error: "why", Result: "result", Status: &rowstore.Status{Publishing: "RUNNING", Failed: "FAILED", Discarded: "DISCARDED"}}
}

// expectRecord matches the record whose source begins with prefix. A time is shown as 1 if it is set.
func (db *database) expectRecord(t *testing.T, prefix, pattern string) {
	t.Helper()
	var key []byte
	var rest string
	noError(t, db.QueryRow(`select event_key, concat_ws(' ', state, 'live', live, 'holds', holds, 'attempts', attempts, 'starts', starts, 'waited', waited,
		'due', sign(due_at), 'failed', sign(last_failed), '|', class, '|', message) from outbox_row_exceptions where source like '`+prefix+`%'`).Scan(&key, &rest))
	got := regexp.MustCompile(` +`).ReplaceAllString(fmt.Sprintf("%s | %s ", key, rest), " ")
	if !regexp.MustCompile(`^` + strings.ReplaceAll(pattern, `|`, `\|`) + ` $`).MatchString(got) {
		t.Errorf("the record is\n%q, want\n%q", got, pattern)
	}
}

func TestStoredRefusedOutcomes(t *testing.T) {
	t.Parallel()
	const failure = ` due 0 failed 1 | update_rejected | .+; the last attempt failed with: other: a: b`
	onEveryDatabase(t, func(t *testing.T, db *database) {
		table := db.pinnedTable(t)
		for _, test := range []struct {
			status       string
			outcome      store.Outcome
			record, text string
		}{
			{"PENDING", store.Outcome{State: store.Waiting, Attempts: 1, Due: time.Minute, Class: "other", Message: "a: b"}, `key | FAILED live 1 holds 1 attempts 1 starts 0 waited 60000000` + failure, "other: a: b"},
			{"PENDING", store.Outcome{State: store.Waiting, Class: "other", Message: "a: b"}, `key | FAILED live 1 holds 1 attempts 0 starts 0 waited 1` + failure, "other: a: b"},
			{"PENDING", store.Outcome{State: store.Pending}, `key | FAILED live 1 holds 1 attempts 0 starts 0 waited -1 due 0 failed 1 | update_rejected | [^;]+`, ""},
			{"FAILED", store.Outcome{State: store.Failed, Attempts: 1, Class: "other", Message: "a: b"}, `key | FAILED live 1 holds 1 attempts 1 starts 0 waited -2` + failure, "other: a: b"},
			{"DISCARDED", store.Outcome{State: store.Discarded, Attempts: 1, Class: "other", Message: "a: b"}, `key | FAILED live 1 holds 1 attempts 1 starts 0 waited -3` + failure, "other: a: b"},
			{"PUBLISHED", store.Outcome{State: store.Published, Attempts: 1, Message: "receipt"}, `receipt | FAILED live 1 holds 0 attempts 0 starts 0 waited -4 due 0 failed 1 | completion_rejected | completed, .+`, "receipt"},
			{"PUBLISHED", store.Outcome{State: store.Published, Attempts: 1}, `key | FAILED live 1 holds 0 attempts 0 starts 0 waited 0 due 0 failed 1 | completion_rejected | completed, .+`, ""},
		} {
			db.exec(t, `update pinned set status = 'PENDING', attempts = 0, claimed_at = null, done_at = null, why = null, result = null`)
			q := db.tasks(t, table, time.Hour)
			claimed := take(t, q)
			db.exec(t, `update pinned set forbid = '`+test.status+`'`)
			if err := q.End(t.Context(), claimed, test.outcome); !errors.Is(err, store.ErrRowRejected) {
				t.Fatalf("the outcome %+v was not rejected: %v", test.outcome, err)
			}
			db.expectRecord(t, "", test.record)

			db.exec(t, `update pinned set forbid = null`)
			take(t, db.tasks(t, table, time.Hour), "another type") // a new worker first writes the saved outcomes
			if got := db.text(t, `select concat(status, coalesce(why, result, '')) from pinned`); got != test.status+test.text {
				t.Fatalf("the saved outcome %+v was written as %q", test.outcome, got)
			}
		}
	})
}

func TestStoredTrouble(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		q := db.tasks(t, db.pinnedTable(t), time.Hour)
		noError(t, q.ReportTroubles(t.Context(), map[*store.Task]store.TaskTrouble{take(t, q): {Kind: store.TroubleUnrecorded, Error: "locked"}}, time.Hour))
		db.expectRecord(t, "troubles of ", `.+-\d+\nT | live 0 holds 0 attempts 0 starts 0 waited 0 due 1 failed 1 | unrecorded | locked`)
	})
}

func TestStoredStateAndFlags(t *testing.T) {
	t.Parallel()
	onEveryDatabase(t, func(t *testing.T, db *database) {
		db.migrateOps(t)
		s := db.open(t, db.pinnedTable(t))
		relay, operator := newLeaseOwner(t, s), rowOperator{s, t, "main"}
		expectFlag := func(state string, revision, confirmed, replayed int) {
			t.Helper()
			db.expectRecord(t, "flags of ", fmt.Sprintf(`%s | %s live 0 holds 0 attempts %d starts %d waited 0 due 0 failed %d | |`, pinnedID, state, revision, confirmed, replayed))
		}
		claim := relay.start()
		db.exec(t, `update pinned set payload = '2'`)
		noError(t, relay.Commit(t.Context(), relay.settlement(claim)))
		expectFlag("CHANGED", 1, 0, 0)
		relay.expectDelivery("1")
		expectFlag("CHANGED", 1, 1, 0)
		operator.apply(store.Replay, "1", "edited")
		expectFlag("OVERRIDDEN", 1, 1, 1)

		db.exec(t, `delete from outbox_row_exceptions where source like 'flags of %'`)
		relay.expectDelivery("1")
		operator.apply(store.Replay, "1")
		expectFlag("REPLAYED", 0, 0, 1)

		db.exec(t, `delete from outbox_row_exceptions where source like 'flags of %'`)
		retry := store.Outcome{State: store.Waiting, Attempts: 2, Waited: time.Second, Due: time.Hour, Class: "refused", Message: "no"}
		noError(t, relay.Commit(t.Context(), relay.settlement(relay.start(), retry)))
		db.expectRecord(t, "", `key | WAITING live 1 holds 1 attempts 2 starts 0 waited 1000000 due 1 failed 1 | refused | no`)
	})
}
