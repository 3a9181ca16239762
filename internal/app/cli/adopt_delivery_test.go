package cli

import (
	"database/sql"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/mystore"
)

// adoption is an application's table in a database of its own.
type adoption struct {
	db         *sql.DB
	dsn, table string
}

func newAdoption(t *testing.T, kind, table, script string) *adoption {
	t.Helper()
	a := &adoption{table: table}
	var err error
	switch kind {
	case "postgres":
		a.dsn = testdb.Postgres(t)
		a.db, err = sql.Open("pgx", a.dsn)
	case "mysql":
		a.dsn = testdb.MySQL(t)
		a.db, err = mystore.OpenDB(a.dsn)
	default:
		path := filepath.Join(t.TempDir(), "shop.db")
		a.dsn = "sqlite:" + path
		a.db, err = sql.Open("sqlite", path+"?_pragma=busy_timeout(10000)")
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = a.db.Close() })
	a.exec(t, script)
	return a
}

func (a *adoption) exec(t *testing.T, script string) {
	t.Helper()
	for statement := range strings.SplitSeq(script, ";") {
		if _, err := a.db.Exec(statement); err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
	}
}

func (a *adoption) value(t *testing.T, query string) string {
	t.Helper()
	var value sql.NullString
	if err := a.db.QueryRow(query).Scan(&value); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return value.String
}

// likelyAnswer matches a required key, and its comments up to the choice that is marked as likely or default.
var likelyAnswer = regexp.MustCompile(`: +# required: .*\n(?: +#.*\n)*? +#   - (.*?)(?:  \(.*\))?  \[(?:likely|default)\]`)

// answerLikely completes the output of adopt with the default answers.
func answerLikely(text string) string { return likelyAnswer.ReplaceAllString(text, ": $1") }

// configure writes the output of adopt, with the default answers, and a destination to a file.
func (a *adoption) configure(t *testing.T) string {
	t.Helper()
	setenv(t, "OUTRIDER_DSN", a.dsn)
	source := answerLikely(mustRun(t, "adopt", "--db", a.dsn, "--table", a.table))
	t.Log(source)
	return writeConfig(t, "listen: \"off\"\n"+source+"destinations: [{name: out, log: {}, from: earliest}]\n")
}

// deliver runs a relay until no row matches the condition, and returns the delivered payloads.
func (a *adoption) deliver(t *testing.T, file, undelivered string) string {
	t.Helper()
	out, err := os.Create(filepath.Join(t.TempDir(), "out"))
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	p := startTo(t, out, nil, "run", "-c", file)
	testkit.Until(t, "no row has "+undelivered, func() bool {
		return a.value(t, "select count(*) from "+a.table+" where "+undelivered) == "0"
	})
	p.signal(t, syscall.SIGTERM)
	if code := p.end(t); code != exitOK {
		t.Errorf("exit %d:\n%s", code, p.said())
	}
	lines, err := os.ReadFile(out.Name())
	if err != nil {
		t.Fatal(err)
	}
	var payloads []string
	for text := range strings.Lines(string(lines)) {
		var message struct{ Payload json.RawMessage }
		if err := json.Unmarshal([]byte(text), &message); err != nil {
			t.Fatal(err)
		}
		payloads = append(payloads, string(message.Payload))
	}
	return strings.Join(payloads, " ")
}

func TestAdoptUneditedMappingDelivers(t *testing.T) {
	t.Parallel()
	const seats = `create table seat_outbox (id bigint primary key, aggregate_id varchar(9), event_type text, payload text, created_at datetime, published_at datetime);
		insert into seat_outbox values (1, 's1', 'Moved', '1', '2024-01-01 10:00:01', null), (51, 's1', 'Moved', '2', '2024-01-01 10:00:02', null),
			(2, 's1', 'Moved', '3', '2024-01-01 10:00:03', null), (52, 's1', 'Moved', '4', '2024-01-01 10:00:04', null)`
	for _, x := range []struct {
		name, kind, table, script string
		undelivered, payloads     string
		aggregate, data           string // an aggregate over the table, and its value after delivery
	}{
		{"version per aggregate", "postgres", "cart_outbox",
			`create table cart_outbox (id uuid primary key, aggregate_id text, version bigint, event_type text, payload text,
				status text default 'pending' check (status in ('pending', 'publishing', 'published')), created_at timestamptz default now());
			insert into cart_outbox select md5('c' || i)::uuid, 'c1', i, 'Changed', i from generate_series(1, 4) i`,
			"status <> 'published'", "1 2 3 4", "string_agg(version::text, ' ' order by payload)", "1 2 3 4"},
		{"application columns with relay names", "postgres", "post_outbox",
			`create table post_outbox (id bigserial primary key, aggregate_id text, payload text, status text, owner text, version int, published_at timestamp not null);
			insert into post_outbox values (1, 'p1', '1', 'PENDING', 'ann', 7, '2020-01-01')`,
			"status <> 'PUBLISHED'", "1", "max(concat_ws(' ', owner, version, published_at::date))", "ann 7 2020-01-01"},
		{"ids in blocks", "postgres", "seat_outbox",
			`create sequence seat_outbox_seq increment 50;
			create table seat_outbox (id bigint primary key, aggregate_id text, event_type text, payload text, created_at timestamptz, published_at timestamptz);
			insert into seat_outbox select id, 's1', 'Moved', n, now() - (9 - n) * interval '1s' from (values (1, 1), (51, 2), (2, 3), (52, 4)) v (id, n)`,
			"published_at is null", "1 2 3 4", "string_agg(id::text, ' ' order by created_at)", "1 51 2 52"},
		{"ids in blocks", "mysql", "seat_outbox", seats, "published_at is null", "1 2 3 4", "group_concat(id order by created_at)", "1,51,2,52"},
		{"ids in blocks", "sqlite", "seat_outbox", seats, "published_at is null", "1 2 3 4", "group_concat(id order by created_at)", "1,51,2,52"},
		{"retry status", "postgres", "refund_outbox",
			`create table refund_outbox (id bigserial primary key, aggregate_id text, event_type text, payload text,
				status text default 'PENDING', attempts int, next_attempt_at timestamptz);
			insert into refund_outbox values (1, 'r0', 'Paid', '0', 'SENT', 0, null),
				(2, 'r1', 'Opened', '1', 'RETRY', 1, now()), (3, 'r1', 'Paid', '2', 'PENDING', 0, null)`,
			"status = 'PENDING'", "1 2", "string_agg(status || attempts, ' ' order by id)", "SENT0 SENT1 SENT0"},
		{"remaining status value", "postgres", "trip_outbox",
			`create table trip_outbox (id bigserial primary key, aggregate_id text, event_type text, payload text, status text not null);
			insert into trip_outbox values (1, 't1', 'Booked', '1', 'COMPLETED'), (2, 't2', 'Booked', '2', 'STARTED')`,
			"status = 'STARTED'", "2", "string_agg(status, ' ')", "COMPLETED COMPLETED"},
		{"flag that is NULL until sent", "postgres", "flag_outbox",
			`create table flag_outbox (id bigserial primary key, aggregate_id text, payload text, sent boolean);
			insert into flag_outbox values (1, 'f1', '1', true), (2, 'f1', '2', null)`,
			"sent is null", "2", "bool_and(sent)", "true"},
		{"large object in a text column", "postgres", "lob_outbox",
			`create table lob_outbox (id bigserial primary key, aggregate_id text, payload text, published_at timestamptz);
			insert into lob_outbox values (1, 'p1', lo_from_bytea(0, '{"kg":2}'), null)`,
			"published_at is null", `{"kg":2}`, "max(convert_from(lo_get(payload::oid), 'UTF8'))", `{"kg":2}`},
		{"large object", "postgres", "parcel_outbox",
			`create table parcel_outbox (id bigserial primary key, aggregate_id text, event_type text, payload oid, published_at timestamptz);
			insert into parcel_outbox values (1, 'p1', 'Packed', lo_from_bytea(0, '{"kg":2}'), null)`,
			"published_at is null", `{"kg":2}`, "max(convert_from(lo_get(payload), 'UTF8'))", `{"kg":2}`},
	} {
		t.Run(x.kind+" "+x.name, func(t *testing.T) {
			t.Parallel()
			a := newAdoption(t, x.kind, x.table, x.script)
			file := a.configure(t)
			mustRun(t, "migrate", "up", "-c", file)
			if got := a.deliver(t, file, x.undelivered); got != x.payloads {
				t.Errorf("delivered %s, want %s", got, x.payloads)
			}
			if got := a.value(t, "select "+x.aggregate+" from "+x.table); got != x.data {
				t.Errorf("%s is %s, want %s", x.aggregate, got, x.data)
			}
		})
	}
}
