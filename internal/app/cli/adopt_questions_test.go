package cli

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/cli/setup"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func TestAdoptAsksForKafkaSettingsAndRequiresUniqueID(t *testing.T) {
	t.Parallel()
	a := newAdoption(t, "sqlite", "t", `create table t (id integer, aggregate_id integer, payload text, partition_no integer); insert into t values (1, 7, '{}', 2)`)
	to := "--to=kafka://" + testdb.Kafka(t) + "/t"
	out := mustRun(t, "adopt", "--db", a.dsn, "--table", a.table, to)
	wantOutput(t, out, "    kafka:\n      partition_header: # required: ", "header_columns: [partition_no]", "(key_format)\n#     or: int64")
	if !regexp.MustCompile(`# next: .*create unique index .*outrider migrate up`).MatchString(out) {
		t.Error(out)
	}
	out, shown, _ := adoptOnTerminal(t, a, "\n1\nkey_format\nlong\n2\n\n", to)
	wantOutput(t, out+shown, "    kafka:\n      key_format: int64 ", "partition_header: partition_no", "header_columns: [partition_no]", "expected one of text")
}

func TestAdoptWithoutTerminalWritesAFileThatRuns(t *testing.T) {
	t.Parallel()
	a := newAdoption(t, "sqlite", "t", `create table t (id integer primary key, aggregate_id text, event_type text, payload text, published_at timestamp, remark text);
		insert into t select column1, 'a', 'Visited', '{"n":1}', null, 'visit ' || column1 from (values (1), (2), (3), (4), (5), (6))`)
	out := mustRun(t, "adopt", "--db", a.dsn, "--table", a.table, "--to=log:")
	wantOutput(t, out, "they do not receive remark (header_columns)")
	mustRun(t, "migrate", "up", "-c", writeConfig(t, out))
}

func TestAdoptQuestionsLeadToTheRightRows(t *testing.T) {
	t.Parallel()
	a := newAdoption(t, "postgres", "visit_outbox", `create table visit_outbox (id serial primary key, aggregate_id text, payload text, processed boolean, saga_status text, updated_at timestamp);
		insert into visit_outbox values (1, 'a', '1', true, 'COMPLETED', now()), (2, 'b', '2', false, 'COMPENSATED', null), (3, 'c', '3', false, 'FAILED', null), (4, 'd', '4', false, 'CREATED', null)`)
	var view setup.AdoptView
	if err := json.Unmarshal([]byte(mustRun(t, "adopt", "--db", a.dsn, "--table", a.table, "--output=json")), &view); err != nil {
		t.Fatal(err)
	}
	if len(view.Questions) != 2 || view.Questions[0].Default != `"saga_status = 'CREATED'"` || len(view.Columns) != 6 || view.Columns[4].Why != "where, on_delivery" {
		t.Fatalf("%+v\n%+v", view.Questions, view.Columns)
	}
	setenv(t, "OUTRIDER_DSN", a.dsn)
	source := strings.Replace(view.Config, "on_delivery: ", `on_delivery: {saga_status: STARTED, updated_at: {sql: "now()"}}`, 1)
	file := writeConfig(t, "listen: \"off\"\n"+answerLikely(source)+"destinations: [{name: out, log: {}, from: earliest}]\n")
	mustRun(t, "migrate", "up", "-c", file)
	if got := a.deliver(t, file, "saga_status = 'CREATED'"); got != "4" {
		t.Errorf("delivered %q", got)
	}
	if got := a.value(t, `select string_agg(id::text, ' ') from visit_outbox where processed and saga_status = 'STARTED' and updated_at is not null`); got != "4" {
		t.Errorf("rows %q are started", got)
	}
}
