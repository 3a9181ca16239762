package adopt

import (
	"slices"
	"strings"
	"testing"
)

func confirmed(t *testing.T, script, to string) *Report {
	t.Helper()
	db, dialect := open(t, "sqlite")
	r := inferScript(t, db, dialect, script)
	if err := r.ConsiderDestination(to); err != nil {
		t.Fatal(err)
	}
	if err := r.ConfirmMessage(); err != nil {
		t.Fatal(err)
	}
	return r
}

const leasedRows = `create table t (id integer primary key, order_id integer, payload text, status text, created_at timestamp,
		claim_token text, claimed_until timestamp);
	insert into t (id, order_id, payload, status, created_at) select column1, column1 % 3, '{}', iif(column1 < 5, 'SENT', 'PENDING'), current_timestamp
		from (values (1), (2), (3), (4), (5), (6));
	update t set claim_token = 'a', claimed_until = current_timestamp where id = 5`

func TestPublishersDecisionsAreAsked(t *testing.T) {
	t.Parallel()
	const selection = "status.pending where min_age on_delivery payload key "
	for to, want := range map[string]string{"": selection + "key_format", "kafka://host/t": selection + "key_format", "nats://host/t": selection} {
		r := confirmed(t, leasedRows, to)
		asked := answerAll(t, r, map[string]string{"key": "order_id", "min_age": "5m", keyFormatKey: "int64"})
		if asked = strings.Replace(asked, "header_columns", "", 1); strings.TrimSpace(asked) != strings.TrimSpace(want) {
			t.Errorf("to %q: asked for %q", to, asked)
		}
		if got := flowMap(r.Table.OnDelivery); got != `{claim_token: "NULL", claimed_until: "NULL"}` || r.Table.MinAge.Minutes() != 5 {
			t.Errorf("to %q: on_delivery is %s, min_age is %s", to, got, r.Table.MinAge)
		}
	}
}

func TestAnswerCannotReadWrittenColumn(t *testing.T) {
	t.Parallel()
	r := confirmed(t, leasedRows, "")
	if err := r.Answer("payload", `{sql: "json_object('status', status)"}`); err == nil || !strings.Contains(err.Error(), "replace status with 'PENDING'") {
		t.Errorf("got %v", err)
	}
	if err := r.Answer("payload", `{sql: "json_object('status', 'PENDING', 'token', claim_token)"}`); err != nil {
		t.Fatal(err)
	}
	if err := r.Answer("on_delivery", `{claim_token: "NULL"}`); err == nil || !strings.Contains(err.Error(), "payload reads column claim_token") {
		t.Errorf("got %v", err)
	}
}

func TestDefaultConditionFitsDefaultStatus(t *testing.T) {
	t.Parallel()
	r := confirmed(t, `create table t (id integer primary key, payload text, flag_sent boolean, status text default 'PENDING');
		insert into t select column1, '{}', column1 < 11, case when column1 < 6 then 'RECEIVED' when column1 < 11 then 'SENT' else 'PENDING' end
			from (values (1), (2), (3), (4), (5), (6), (7), (8), (9), (10), (11), (12))`, "")
	r.AddFollowUps()
	if !slices.ContainsFunc(r.Questions(), func(q Question) bool { return q.Key == "where" && q.Default == None }) {
		t.Errorf("%+v", r.Questions())
	}
}

func TestHeadersAreAskedWithoutCandidates(t *testing.T) {
	t.Parallel()
	r := confirmed(t, `create table t (id integer primary key, order_id integer, payload text, headers text, status text);
		insert into t values (1, 1, '{}', '{}', 'SENT'), (2, 1, '{}', '{}', 'PENDING')`, "")
	if asked := answerAll(t, r, map[string]string{"key": "order_id"}); !strings.Contains(asked, "header_columns") {
		t.Errorf("asked for %q", asked)
	}
}

func TestRetryOfAnyFailedStatusIsOffered(t *testing.T) {
	t.Parallel()
	r := confirmed(t, leasedRows+"; update t set status = 'DEAD' where id = 1", "")
	if !slices.ContainsFunc(r.Questions(), func(q Question) bool {
		return q.Key == "status.pending" && slices.ContainsFunc(q.Choices, func(c Choice) bool { return c.Answer == "[PENDING, DEAD]" })
	}) {
		t.Errorf("%+v", r.Questions())
	}
}
