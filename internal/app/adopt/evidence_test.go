package adopt

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/rowstore"
)

// mappingCase is a table t and the expected lines of its mapping. In want, "key=value" is a
// line, "key=" is a line that the user must complete, "key=?value" is a question with that
// default, and "-key" is an absent line.
type mappingCase struct{ name, columns, rows, want string }

func checkMappings(t *testing.T, kind string, cases []mappingCase) {
	t.Helper()
	db, dialect := open(t, kind)
	for _, x := range cases {
		t.Run(kind+" "+x.name, func(t *testing.T) {
			script := "drop table if exists t; create table t (" + x.columns + ")"
			if x.rows != "" {
				script += "; insert into t values " + x.rows
			}
			sign(t, db, dialect, script, "")
			r, err := Look(t.Context(), db, dialect, "t")
			if err != nil {
				t.Fatal(err)
			}
			for want := range strings.FieldsSeq(x.want) {
				key, value, present := strings.Cut(strings.TrimPrefix(want, "-"), "=")
				i := slices.IndexFunc(r.Lines, func(l Line) bool { return strings.TrimSpace(l.Key) == key })
				if key == "order" && r.asks(key) { // none was inferred
					i = -1
				}
				if likely, asked := strings.CutPrefix(value, "?"); asked {
					if !slices.ContainsFunc(r.Questions(), func(q Question) bool {
						return strings.TrimPrefix(q.Key, "status.") == key && strings.ReplaceAll(strings.Trim(q.Default, `"`), ", ", ",") == likely
					}) {
						t.Errorf("want %s in %+v", want, r.Questions())
					}
				} else if present != (i >= 0) || present && strings.ReplaceAll(r.Lines[i].Value, " ", "") != value {
					var mapping strings.Builder
					r.WriteMapping(&mapping, "")
					t.Errorf("want %s in\n%s", want, &mapping)
				}
			}
		})
	}
}

const (
	eventColumns  = "id varchar(9) primary key, aggregate_id varchar(9), payload text, "
	statusColumns = eventColumns + "status varchar(20), "
)

func TestWrittenColumnsNeedEvidence(t *testing.T) {
	for _, kind := range []string{"postgres", "mysql", "sqlite"} {
		checkMappings(t, kind, []mappingCase{
			{"version without evidence", statusColumns + "version int", "", "-version -order"},
			{"schema version", statusColumns + "version int", "('a','k','','SENT',1), ('b','k','','NEW',1)", "-version -order"},
			{"version unique per aggregate", statusColumns + "version int, unique (aggregate_id, version)", "", "-version order=[version]"},
			{"version counts events", statusColumns + "version int", "('a','k','','NEW',2), ('b','k','','NEW',1), ('c','m','','NEW',1)", "-version order=[version]"},
			{"version differs only by status", statusColumns + "version int", "('a','k','','SENT',1), ('b','k','','NEW',0)", "-order"},
			{"version counts updates", statusColumns + "version int", "('a','k','','SENT',2), ('b','k','','SENT',2), ('c','k','','NEW',0)", "version=version -order"},
			{"lock with default", statusColumns + "lock_version int default 0", "", "version=lock_version"},
			{"owner", statusColumns + "owner text", "('a','k','','NEW','ann')", "-claimed_by -publishing"},
			{"owner without evidence", statusColumns + "owner text", "", "-claimed_by -publishing"},
			{"owner of a claim", statusColumns + "owner text, locked_at timestamp null", "('a','k','','NEW',null,null), ('b','k','','SENDING','host','2024-01-01')", "claimed_by=owner"},
			{"start time", statusColumns + "started_at timestamp null", "('a','k','','NEW','2020-01-01'), ('b','k','','SENDING','2020-01-01')", "-claimed_at -except"},
			{"retry budget", statusColumns + "retries int default 3", "", "-attempts"},
			{"two counters", statusColumns + "last_error text, attempt_no int, delivery_attempts int", "('a','k','','NEW',null,2,0)", "attempts=delivery_attempts"},
			{"login attempt", statusColumns + "attempt int", "('a','k','','NEW',1), ('b','k','','NEW',2)", "-attempts"},
			{"payment error", statusColumns + "retry_count int, failure_reason text", "('a','k','','NEW',0,'declined')", "attempts=retry_count -error"},
			{"delivery error", statusColumns + "retry_count int, failure_reason text", "('a','k','','NEW',1,'timeout')", "error=failure_reason"},
			{"schedule", statusColumns + "run_at timestamp null", "", "-next_attempt available_at=run_at"},
			{"completion time", statusColumns + "completed_at timestamp null", "('a','k','','NEW','2020-01-01'), ('b','k','','SENT',null)", "column=status -published_at"},
			{"time set on insert", eventColumns + "sent_at timestamp default current_timestamp", "", "published_at= -delivered"},
			{"two delivery times", eventColumns + "published_at timestamp null, processed_at timestamp null", "", "published_at= -delivered"},
			{"two status columns", statusColumns + "outbox_status varchar(20)", "('a','k','','CREATED','NEW')", "column=outbox_status"},
			{"status and flag", statusColumns + "processed boolean", "('a','k','','CREATED',true)", "column="},
			{"status contradicts time", statusColumns + "sent_at timestamp null", "('a','k','','CREATED','2020-01-01'), ('b','k','','COMPLETED',null)", "column="},
		})
	}
}

func TestOrderOfNumericIDs(t *testing.T) {
	const (
		rest     = ", aggregate_id varchar(9), payload text, created_at timestamp null"
		inverted = "(1,'k','','2024-01-01 10:00:01'), (51,'k','','2024-01-01 10:00:02'), (2,'k','','2024-01-01 10:00:03')"
	)
	for kind, id := range map[string]string{"postgres": "id bigserial primary key", "mysql": "id bigint auto_increment primary key", "sqlite": "id integer primary key"} {
		checkMappings(t, kind, []mappingCase{
			{"assigned by the database", id + rest, "(1,'k','','2024-01-02'), (2,'m','','2024-01-01'), (3,'k','','2024-01-02')", "-order"},
			{"assigned by the application", "id bigint primary key" + rest, "", "order=[created_at]"},
			{"position in a list", id + rest + ", position int", "(1,'k','',null,2), (2,'k','',null,1)", "-order"},
			{"contradicted by versions", id + rest + ", version int", "(1,'k','',null,2), (2,'k','',null,1)", "-order -version"},
			{"contradicted by unique versions", id + rest + ", version int, unique (aggregate_id, version)", "(1,'k','',null,2), (2,'k','',null,1)", "order=[version] -version"},
			{"blocks of the application", "id bigint primary key" + rest, inverted, "order=[created_at]"},
			{"one small inversion", id + rest, invertedRows(1, "09:59:59"), "-order"},
			{"many small inversions", id + rest, invertedRows(5, "09:59:59"), "-order"},
			{"one large inversion", id + rest, invertedRows(1, "09:00:00"), "-order"},
			{"many large inversions", id + rest, invertedRows(5, "09:00:00"), "order=[created_at]"},
		})
	}
	checkMappings(t, "postgres", []mappingCase{
		{"cache", "id bigint generated always as identity (cache 20) primary key" + rest, "", "order=[created_at]"},
		{"increment", "id bigint generated by default as identity (increment 50) primary key" + rest, "", "order=[created_at]"},
		{"cache of another column", "id uuid primary key, seq bigint generated always as identity (cache 20)" + rest, "", "order=[created_at]"},
		{"overlapping transactions", "id bigserial primary key" + rest + " default now()", inverted, "-order"},
	})
}

// invertedRows returns three rows per key. The second has an earlier time than the first.
func invertedRows(keys int, earlier string) string {
	var rows []string
	for key := range keys {
		for _, at := range []string{"10:00:00", earlier, "10:00:01"} {
			rows = append(rows, fmt.Sprintf("(%d,'k%d','','2024-01-01 %s')", len(rows)+1, key, at))
		}
	}
	return strings.Join(rows, ", ")
}

func TestSchemaVersionIsNotTheOrder(t *testing.T) {
	const (
		rest    = " primary key, aggregate_id text, event_type text, event_version int, created_at timestamptz default clock_timestamp(), payload text, published_at timestamptz"
		unique  = ", unique (aggregate_id, event_version)"
		serial  = "id bigserial" + rest
		random  = "id uuid default gen_random_uuid()" + rest
		later   = "now() + interval '1ms'"
		same    = "now()"
		byTime  = "order=[created_at]"
		version = "order=[event_version]"
	)
	rows := func(secondType, secondTime string) string {
		var out []string
		for key := range 20 {
			out = append(out, fmt.Sprintf("(default,'k%d','Placed',2,now()), (default,'k%[1]d','%s',1,%s)", key, secondType, secondTime))
		}
		return strings.Join(out, ", ")
	}
	checkMappings(t, "postgres", []mappingCase{
		{"serial id", serial, rows("Paid", later), "-order"},
		{"unique but contradicted by times", serial + unique, rows("Paid", later), "-order"},
	})
	checkMappings(t, "postgres", []mappingCase{
		{"random id", random, rows("Paid", later), byTime},
		{"constant per type", random, rows("Paid", same), byTime},
		{"contradicted by times", random, rows("Placed", later), byTime},
		{"serial column", random + ", seq bigserial", rows("Placed", same), "order=[seq]"},
		{"varies within a type", random, rows("Placed", same), version},
		{"fixed life cycle with an index", random + unique, rows("Paid", same), version},
		{"fixed life cycle with an explicit name", strings.Replace(random, "event_version", "aggregate_version", 1), rows("Paid", same), "order=[aggregate_version]"},
	})
}

func TestFailedRowsWithRetryTime(t *testing.T) {
	const (
		columns = "id bigserial primary key, payload text, status text default 'PENDING', attempts int, next_attempt_at timestamptz"
		rows    = "(1,'','SENT',0,null), (2,'','FAILED',1,now() + interval '1h'), (3,'','PENDING',0,null)"
		dead    = ", (4,'','DEAD',5,now())"
		want    = "pending=[PENDING,FAILED] failed=DEAD"
	)
	checkMappings(t, "postgres", []mappingCase{
		{"dead row", columns, rows + dead, want},
		{"more failed than dead rows", columns, rows + dead + ", (5,'','FAILED',2,now())", want},
		{"dead in a constraint", columns + ", check (status in ('PENDING','SENT','FAILED','DEAD'))", rows, want},
		{"no final status", columns, rows, "pending= failed=FAILED"},
	})

	db, dialect := open(t, "postgres")
	table := rowstore.Table{Name: "t", ID: "id", Payload: "payload", Unordered: true,
		Status: &rowstore.Status{Column: "status", Pending: "PENDING", Published: "SENT", Failed: "FAILED"}}
	for _, x := range []struct {
		rows                 string
		proposed, configured bool
	}{
		{rows, true, true},
		{rows + ", (4,'','FAILED',5,null)", true, true},
		{rows + dead, false, true},
		{"(1,'','FAILED',1,now() - interval '1 minute')", true, false},
		{"(1,'','FAILED',5,'2020-01-01')", false, false},
	} {
		f := sign(t, db, dialect, "drop table if exists t; create table t ("+columns+"); insert into t values "+x.rows, "ambiguous-failed")
		if (f != nil) != x.proposed || f != nil && !strings.Contains(f.Evidence, "next_attempt_at") {
			t.Errorf("proposed mapping of %s: got %+v, want a finding: %t", x.rows, f, x.proposed)
		}
		r, err := Judge(t.Context(), db, dialect, table)
		if err != nil {
			t.Fatal(err)
		}
		if slices.Contains(names(r.Finding), "ambiguous-failed") != x.configured {
			t.Errorf("configured mapping of %s: got %v, want a finding: %t", x.rows, names(r.Finding), x.configured)
		}
	}
}

func TestPendingProposals(t *testing.T) {
	const columns = "id int primary key, payload text, status varchar(20), retry_count int, next_retry_at timestamp null"
	for _, kind := range []string{"postgres", "mysql", "sqlite"} {
		checkMappings(t, kind, []mappingCase{
			{"remaining value", columns, "(1,'','SENT',0,null), (2,'','STARTED',0,null)", "pending=STARTED"},
			{"retry value", columns, "(1,'','NEW',0,null), (2,'','RETRYING',1,null)", "pending=?[NEW,RETRYING]"},
			{"scheduled retry", columns, "(1,'','NEW',0,null), (2,'','LATER',1,current_timestamp)", "pending=[NEW,LATER]"},
			{"stale retry time", columns, "(1,'','NEW',0,null), (2,'','BOUNCED',5,'2020-01-01')", "pending=NEW"},
			{"no retries left", columns, "(1,'','NEW',0,null), (2,'','RETRY_EXHAUSTED',5,current_timestamp)", "pending=NEW"},
			{"overtaken value", columns, "(1,'','BOUNCED',0,null), (2,'','SENT',0,null)", "pending="},
			{"attempted value", columns, "(1,'','SENT',0,null), (2,'','BOUNCED',5,null)", "pending="},
			{"two remaining values", columns, "(1,'','SENT',0,null), (2,'','A',0,null), (3,'','B',0,null)", "pending="},
			{"terminal value", columns, "(1,'','SENT',0,null), (2,'','REJECTED',0,null)", "pending="},
		})
	}
}

func TestLargeObjectReferencesInText(t *testing.T) {
	db, dialect := open(t, "postgres")
	if f := sign(t, db, dialect, `create table t (id serial primary key, payload text); insert into t values (1, lo_from_bytea(0, '{}'))`, "large-object"); f != nil {
		t.Errorf("the proposed mapping does not read large objects: %+v", f)
	}
	if sign(t, db, dialect, `insert into t values (2, '{}')`, "large-object") == nil {
		t.Error("a mix of references and documents is not reported")
	}
}

func TestStatusValuesStayInsideComments(t *testing.T) {
	db, dialect := open(t, "sqlite")
	sign(t, db, dialect, "create table t (id integer primary key, payload text, status text); insert into t (status) values ('NEW'), ('SENT'), ('two\nlines')", "")
	r, err := Look(t.Context(), db, dialect, "t")
	if err != nil {
		t.Fatal(err)
	}
	answerAll(t, r, nil)
	judge(t, dialect, db, r) // fails if the mapping does not parse
}

func TestCheckReportsUnsafeMappings(t *testing.T) {
	db, dialect := open(t, "postgres")
	sign(t, db, dialect, `create sequence ids cache 10;
		create table t (id bigint primary key default nextval('ids'), aggregate_id text, version int, payload text, sent_at timestamptz);
		insert into t values (1, 'k', 3, '', now()), (2, 'k', 4, '', now())`, "")
	table := rowstore.Table{Name: "t", ID: "id", AggregateID: "aggregate_id", Payload: "payload", PublishedAt: "sent_at", Version: "version"}
	for _, want := range []bool{true, false} {
		r, err := Judge(t.Context(), db, dialect, table)
		if err != nil {
			t.Fatal(err)
		}
		for _, code := range []string{"application-data", "id-order"} {
			if slices.Contains(names(r.Finding), code) != want {
				t.Errorf("want %s: %t, got %v", code, want, r.Finding)
			}
		}
		table.Version, table.Order = "", []string{"version"}
	}
}

func TestCheckAcceptsAnErrorWithoutAnAttempt(t *testing.T) {
	t.Parallel()
	db, dialect := open(t, "postgres")
	sign(t, db, dialect, `create table t (id serial primary key, payload text, tries int, err text, remark text, sent_at timestamptz);
		insert into t values (1, '{}', 0, 'connection refused', 'call first', null)`, "")
	for column, want := range map[string]bool{"err": false, "remark": true} {
		r, err := Judge(t.Context(), db, dialect, rowstore.Table{Name: "t", ID: "id", Payload: "payload", PublishedAt: "sent_at", Attempts: "tries", Error: column})
		if err != nil {
			t.Fatal(err)
		}
		if slices.Contains(names(r.Finding), "application-data") != want {
			t.Errorf("error: %s: want application-data: %t, got %v", column, want, r.Finding)
		}
	}
}

func TestCheckAcceptsTheClaimOfADeferredTask(t *testing.T) {
	t.Parallel()
	db, dialect := open(t, "postgres")
	sign(t, db, dialect, `create table t (id serial primary key, payload text, status text, tries int, owner text, note text, attempted_at timestamptz);
		insert into t values (1, '{}', 'PENDING', 0, 'outrider-17', null, now())`, "")
	table := rowstore.Table{Name: "t", ID: "id", Payload: "payload", Attempts: "tries", ClaimedBy: "owner", ClaimedAt: "attempted_at", Error: "note", Workers: true,
		Status: &rowstore.Status{Column: "status", Pending: "PENDING", Publishing: "RUNNING", Published: "DONE", Failed: "FAILED"}}
	for stored, want := range map[string]bool{"stopped: interrupted by a shutdown": false, "deferred: the endpoint returned 503": false, "": false} {
		if _, err := db.Exec(`update t set note = $1`, stored); err != nil {
			t.Fatal(err)
		}
		r, err := Judge(t.Context(), db, dialect, table)
		if err != nil {
			t.Fatal(err)
		}
		if slices.Contains(names(r.Finding), "application-data") != want {
			t.Errorf("error %q: want application-data: %t, got %v", stored, want, r.Finding)
		}
	}
}
