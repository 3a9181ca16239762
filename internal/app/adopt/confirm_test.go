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
	return r
}

const leasedRows = `create table t (id integer primary key, order_id integer, payload text, status text, created_at timestamp,
		claim_token text, claimed_until timestamp);
	insert into t (id, order_id, payload, status, created_at) select column1, column1 % 3, '{}', iif(column1 < 5, 'SENT', 'PENDING'), current_timestamp
		from (values (1), (2), (3), (4), (5), (6));
	update t set claim_token = 'a', claimed_until = current_timestamp where id = 5`

// offered returns the choices of a key's question or assumption.
func offered(r *Report, key string) (answers []string) {
	questions := r.Questions()
	for _, a := range r.Assumptions {
		questions = append(questions, a.Question())
	}
	for _, q := range questions {
		for _, c := range q.Choices {
			if q.Key == key {
				answers = append(answers, c.Answer)
			}
		}
	}
	return answers
}

func TestPublishersDecisionsAreAskedOrAssumed(t *testing.T) {
	t.Parallel()
	for to, kafka := range map[string]bool{"": true, "kafka://host/t": true, "nats://host/t": false} {
		r := confirmed(t, leasedRows, to)
		if asked := answerAll(t, r, map[string]string{"key": "order_id"}); asked != "on_delivery key" {
			t.Errorf("to %q: asked for %q", to, asked)
		}
		if got := flowMap(r.Table.OnDelivery); got != `{claim_token: "NULL", claimed_until: "NULL"}` {
			t.Errorf("to %q: on_delivery is %s", to, got)
		}
		for key, want := range map[string]bool{"where": true, "min_age": true, "payload": true, "header_columns": true, keyFormatKey: kafka} {
			if assumed := len(offered(r, key)) > 0; assumed != want {
				t.Errorf("to %q: %s is assumed: %t", to, key, assumed)
			}
		}
	}
}

// sixRows creates a table with four sent and two pending rows. values refers to the row's number as i.
func sixRows(columns, values string) string {
	return "create table t (id integer primary key, status text, " + columns + "); insert into t select i, iif(i < 5, 'SENT', 'PENDING'), " + values +
		" from (select column1 as i from (values (1), (2), (3), (4), (5), (6)))"
}

func TestChoicesFollowFromValues(t *testing.T) {
	t.Parallel()
	const message, values = "aggregate_id text, payload text, ", "'k', '{\"a\":1}', "
	for _, x := range []struct{ script, asks, choice string }{
		{sixRows(message+"remark text", values+"'r ' || i"), "", ""},
		{sixRows(message+"error_message text", values+"null"), "", ""},
		{sixRows(message+"errored int", values+"i = 5"), "where", `"\"errored\" = 0"`},
		{sixRows(message+"has_error boolean", values+"i = 5"), "where", `"has_error = true"`},
		{sixRows(message+"route text", values+"iif(i % 2, 'KAFKA', 'EMAIL')"), "where topic", `"\"route\" = 'EMAIL'"`},
		{sixRows(message+"identifier text not null unique", values+"hex(randomblob(16))"), "event_id", "identifier"},
		{sixRows(message+"num_partition numeric(3)", values+"nullif(i % 3, 0)"), partitionKey, "num_partition"},
		{sixRows("aggregate_id text, arguments json, changeset json", "'k', '{}', json_object('n', i)"), "payload", "changeset"},
		{sixRows("aggregate_id text, arguments text, changeset text", "'k', '{}', json_object('n', i)"), "payload", "changeset"},
	} {
		r := confirmed(t, x.script, "kafka://host/t")
		r.AddFollowUps()
		var keys []string
		for _, q := range r.Questions() {
			keys = append(keys, q.Key)
		}
		if strings.Join(keys, " ") != x.asks || len(keys) > 0 && offered(r, keys[0])[0] != x.choice {
			t.Errorf("%s: want %q with %s first, got %+v", x.script, x.asks, x.choice, r.Questions())
		}
	}
}

func TestColumnOfTheBodyCanBeTheKey(t *testing.T) {
	t.Parallel()
	r := confirmed(t, "create table t (id integer primary key, type text, product_id int, user_id int, status text); insert into t values (1, 'A', 1, 7, 'SENT'), (2, 'A', 1, 8, 'PENDING')", "")
	if err := r.Answer("payload", `{sql: "json_object('product', product_id, 'user', user_id)"}`); err != nil {
		t.Fatal(err)
	}
	if !r.asks("key") || !slices.Contains(offered(r, "key"), "product_id") {
		t.Errorf("%+v", r.Questions())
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
	asked := slices.ContainsFunc(r.Questions(), func(q Question) bool { return q.Key == "where" && q.Default == None })
	assumed := slices.ContainsFunc(r.Assumptions, func(a Assumption) bool { return a.Key == "where" && a.Value == None })
	if !asked && !assumed {
		t.Errorf("%+v\n%+v", r.Questions(), r.Assumptions)
	}
}

func TestRetryOfAnyFailedStatusIsOffered(t *testing.T) {
	t.Parallel()
	r := confirmed(t, leasedRows+"; update t set status = 'DEAD' where id = 1", "")
	if got := offered(r, "status.pending"); !slices.Contains(got, "[PENDING, DEAD]") {
		t.Errorf("the choices are %q", got)
	}
}
