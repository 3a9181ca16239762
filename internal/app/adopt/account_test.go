package adopt

import (
	"database/sql"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/rowstore"
)

// inferScript replaces the table t by running statements, and infers its mapping.
func inferScript(t *testing.T, db *sql.DB, dialect outrider.Dialect, script string) *Report {
	t.Helper()
	execScript(t, db, strings.ReplaceAll("drop table if exists t; "+script, "; ", ";\n"))
	r, err := Look(t.Context(), db, dialect, "t")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range r.Columns {
		if c.Use != "mapped" && (c.Why == "" || strings.HasPrefix(c.Why, "your publisher")) {
			t.Errorf("column %s is not accounted for: %+v", c.Name, c)
		}
	}
	return r
}

func previewRecords(t *testing.T, db *sql.DB, dialect outrider.Dialect, table rowstore.Table) (records []outrider.Record) {
	t.Helper()
	p, err := rowstore.PreviewTable(t.Context(), db, dialect, table, 100)
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range p.First {
		records = append(records, row.Record)
	}
	return records
}

// previewRows returns the payloads that a relay would send, in order.
func previewRows(t *testing.T, db *sql.DB, dialect outrider.Dialect, table rowstore.Table) string {
	t.Helper()
	var payloads []string
	for _, rec := range previewRecords(t, db, dialect, table) {
		payloads = append(payloads, string(rec.Payload))
	}
	return strings.Join(payloads, " ")
}

func mappingText(r *Report) string {
	var b strings.Builder
	r.WriteMapping(&b, "    ")
	return b.String()
}

func loadMapping(t *testing.T, mapping string) (*rowstore.Table, error) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "x.yaml")
	text := "sources:\n  - name: x\n    sqlite: {path: x}\n" + mapping + "destinations: [{name: out, log: {}}]\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := config.Load(file)
	if err != nil {
		return nil, err
	}
	return c.Sources[0].Table, nil
}

// Each table is answered twice, with Report.Answer and in the written file. Both must send the same rows.
func TestQuestionsAboutRows(t *testing.T) {
	t.Parallel()
	const (
		base = "create table t (id int primary key, aggregate_id varchar(9), payload text, "
		sent = "(1,'k','1','2024-01-01',"
	)
	cases := []struct {
		name, script   string
		answers        map[string]string
		asks, evidence string
		sends          string
	}{
		{"second state", base + `processed boolean, saga_status varchar(20)); insert into t values (1,'a','1',true,'COMPLETED'), (2,'b','2',false,'COMPENSATED'), (3,'c','3',false,'FAILED'), (4,'d','4',false,'CREATED')`,
			map[string]string{"on_delivery": "{saga_status: STARTED}"}, "where on_delivery", "COMPENSATED (1), CREATED (1), FAILED (1)", "4"},
		{"two markers", base + `processed boolean, status varchar(9)); insert into t values (1,'a','1',true,'DONE'), (2,'b','2',false,'NEW'), (3,'c','3',true,'NEW')`,
			map[string]string{"status.column": "status", "status.pending": "NEW", "status.published": "DONE", "where": "processed = false"}, "status.column status.pending status.published where", "could hold the delivery status", "2"},
		{"irrelevant state", base + `processed boolean, order_status varchar(20)); insert into t values (1,'a','1',true,'PAID'), (2,'b','2',false,'PAID'), (3,'c','3',false,'OPEN')`,
			map[string]string{"where": None}, "where", "OPEN (1), PAID (1)", "2 3"},
		{"deadline", base + `expires_at timestamp null, sent_at timestamp null); insert into t values (1,'a','1','2020-01-01',null), (2,'b','2','2037-01-01',null)`,
			nil, "expires_at", "in the past in 1 and in the future in 1 of 2", "2"},
		{"cleanup time", base + `expires_at timestamp null, sent_at timestamp null); insert into t values (1,'a','1','2020-01-01',null), (2,'b','2','2037-01-01',null)`,
			map[string]string{"expires_at": None}, "expires_at", "", "1 2"},
		{"schedule", base + `fire_on timestamp null, sent_at timestamp null); insert into t values (1,'a','1','2020-01-01',null), (2,'b','2','2037-01-01',null)`,
			map[string]string{"available_at": "fire_on"}, "available_at", "in the future in 1", "1"},
		{"limit per row", base + `sent_at timestamp null, tries int, max_tries int); insert into t values (1,'a','1',null,3,3), (2,'b','2',null,0,5)`,
			nil, "where", "tries has reached max_tries in 1 of 2", "2"},
		{"skipped type", base + `sent_at timestamp null, type varchar(9)); insert into t values (0,'k','0',null,'Local'), ` + sent + `'A'), (2,'k','2','2024-01-01','A'), (3,'k','3','2024-01-01','A'), (4,'k','4','2024-01-01','A'), (5,'k','5','2024-01-01','A'), (6,'k','6',null,'A')`,
			map[string]string{"where": `"type <> 'Local'"`}, "where", "newer rows were delivered first", "6"},
		{"unknown status", base + `status varchar(9)); insert into t values (1,'a','1','SENT'), (2,'b','2','NEW'), (3,'c','3','AGAIN')`,
			map[string]string{"status.pending": "[NEW, AGAIN]"}, "status.pending status.failed", "AGAIN (1)", "2 3"},
		{"retried failures", base + `status varchar(9), attempts int); insert into t values (1,'a','1','SENT',0), (2,'b','2','FAILED',1), (3,'c','3','NEW',0)`,
			map[string]string{"status.pending": "NEW", "where": None}, "status.pending where", "[NEW, FAILED]", "3"},
		{"claims without a time", base + `status varchar(9)); insert into t values (1,'a','1','SENT'), (2,'b','2','SENDING'), (3,'c','3','NEW')`,
			nil, "status.pending", "cannot tell when that claim expires", "2 3"},
		{"two sent values", base + `status varchar(9)); insert into t values (1,'a','1','SUCCESS'), (2,'b','2','PUBLISH'), (3,'c','3','NEW')`,
			map[string]string{"status.published": "PUBLISH"}, "status.pending status.published", "- SUCCESS\n", "3"},
		{"deleted after sending", base + `status varchar(9)); insert into t values (1,'a','1','NEW')`,
			map[string]string{"status.published": None}, "status.published", "NEW (1)", "1"},
		{"no key", `create table t (id varchar(9) primary key, user_id int, payload text, created_at timestamp null, sent_at timestamp null); insert into t values ('c',1,'1','2024-01-01',null), ('a',2,'2','2024-01-02',null), ('b',3,'3','2024-01-03',null)`,
			map[string]string{"key": None}, "key", "user_id", "1 2 3"},
	}
	for _, kind := range []string{"postgres", "mysql", "sqlite"} {
		db, dialect := open(t, kind)
		for _, x := range cases {
			t.Run(kind+" "+x.name, func(t *testing.T) {
				r := inferScript(t, db, dialect, x.script)
				text := mappingText(r)
				if _, err := loadMapping(t, text); err == nil || !strings.Contains(text, x.evidence) {
					t.Errorf("want an invalid file with %q:\n%s", x.evidence, text)
				}
				var keys []string
				for _, q := range r.Questions() {
					answer, given := x.answers[q.Key]
					if keys = append(keys, q.Key); !given && q.Key != "status.failed" {
						answer = q.Default
					} else if !given {
						answer = None
					}
					text = regexp.MustCompile(`(?m)^( +`+strings.TrimPrefix(q.Key, "status.")+`:) +#`).ReplaceAllString(text, "$1 "+answer+" #")
				}
				if got := strings.Join(keys, " "); got != x.asks {
					t.Errorf("adopt asks for %q, want %q", got, x.asks)
				}
				edited, err := loadMapping(t, text)
				if err != nil {
					t.Fatalf("%v in\n%s", err, text)
				}
				answerAll(t, r, x.answers)
				written, err := loadMapping(t, mappingText(r))
				if err != nil {
					t.Fatalf("%v in\n%s", err, mappingText(r))
				}
				for _, table := range []*rowstore.Table{edited, written} {
					if got := previewRows(t, db, dialect, *table); got != x.sends {
						t.Errorf("rows %q are sent, want %q: %+v", got, x.sends, table)
					}
				}
				if edited.Delivered != written.Delivered || edited.Unordered != written.Unordered || !maps.Equal(edited.OnDelivery, written.OnDelivery) {
					t.Errorf("the edited file has %+v, the answered report %+v", edited, written)
				}
			})
		}
	}
}

func TestValuesOutweighNames(t *testing.T) {
	t.Parallel()
	const trace = "00-0af7651916cd43dd8448eb211c80319c-00f067aa0ba902b7-01"
	for kind, types := range map[string]string{"postgres": "uuid jsonb", "mysql": "varchar(36) json", "sqlite": "text text"} {
		db, dialect := open(t, kind)
		id, document, _ := strings.Cut(types, " ")
		script := "create table t (id int primary key, aggregate_root " + id + ", message_type text, message_name text, payload text, payload_headers " + document + ", otel text, sent_at timestamp null)"
		for _, n := range strings.Split("123456", "") {
			script += "; insert into t values (" + n + ", '0af76519-16cd-43dd-8448-eb211c80319" + n + "', 'event', 'Step" + n + `', '{}', '{"a":"b"}', '` + trace + "', null)"
		}
		r := inferScript(t, db, dialect, script)
		if q := r.Questions(); len(q) == 0 || q[0].Key != "type" || len(q[0].Choices) != 2 || q[0].Default != "message_name" {
			t.Fatalf("%s: %+v", kind, q)
		}
		answerAll(t, r, nil)
		rec := previewRecords(t, db, dialect, r.Table)[0]
		if rec.Type != "Step1" || !strings.HasSuffix(rec.Key, "3191") || rec.Headers["a"] != "b" || rec.Traceparent+rec.Headers["traceparent"] != trace {
			t.Errorf("%s: %+v", kind, rec)
		}
	}
}

func TestChoicesInsideThePayload(t *testing.T) {
	t.Parallel()
	const envelope = `{"type": "Placed", "data": {"orderId": "o-7"}}`
	for kind, types := range map[string]string{"postgres": "jsonb text bytea", "mysql": "json blob", "mariadb": "text", "sqlite": "text"} {
		db, dialect := open(t, kind)
		for columnType := range strings.FieldsSeq(types) {
			r := inferScript(t, db, dialect, "create table t (id int primary key, content "+columnType+", sent_at timestamp null); insert into t values (1, '"+envelope+"', null)")
			answers := map[string]string{}
			for _, q := range r.Questions() {
				if i := slices.IndexFunc(q.Choices, func(c Choice) bool { return strings.HasPrefix(c.Answer, "{sql:") }); i >= 0 {
					answers[q.Key] = q.Choices[i].Answer
				}
			}
			answerAll(t, r, answers)
			rec := previewRecords(t, db, dialect, r.Table)[0]
			if rec.Key != "o-7" || rec.Type != "Placed" || strings.ReplaceAll(string(rec.Payload), " ", "") != `{"orderId":"o-7"}` {
				t.Errorf("%s %s: %v gives key %q, type %q and payload %s", kind, columnType, answers, rec.Key, rec.Type, rec.Payload)
			}
		}
	}
}

func TestReasonsNeedEvidence(t *testing.T) {
	t.Parallel()
	db, dialect := open(t, "sqlite")
	const table = "create table t (id integer primary key, aggregate_id text, payload text, sent_at text, spare text, origin text, copy text, region text)"
	script := table
	for _, n := range strings.Split("12345", "") {
		script += "; insert into t values (" + n + ", 'k" + n + "', '', null, null, 'shop', 'k" + n + "', 'r " + n + "')"
	}
	want := []ColumnUse{
		{"spare", "unused", "it is NULL or empty in all 5 rows"}, {"origin", "unused", "it is shop in all 5 rows"},
		{"copy", "unused", "it equals aggregate_id in all 5 rows"}, {"region", "unused", "it is assumed not to matter for header_columns"},
	}
	if got := inferScript(t, db, dialect, script).Columns[4:]; !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	for _, c := range inferScript(t, db, dialect, script+"; delete from t where id > 1").Columns[4:] {
		if c.Use != "asked" && !strings.HasPrefix(c.Why, "it is assumed") {
			t.Errorf("one row is no evidence: %+v", c)
		}
	}
}

func TestSampleValuesAreShortAndStayInComments(t *testing.T) {
	t.Parallel()
	db, dialect := open(t, "sqlite")
	r := inferScript(t, db, dialect, "create table t (id integer primary key, aggregate_id text, payload text, sent_at text, remark text, api_token text, review_status text); insert into t values "+
		"(1, 'k', '', null, 'a\nwhere: x', 'hunter2', 'b\u2028where: x'), (2, 'k', '', null, 'ann@example.com', 'hunter3', 'it''s'), (3, 'k', '', null, '"+strings.Repeat("long ", 30)+"', null, '${HOME}')")
	text := mappingText(r)
	for _, unwanted := range []string{"hunter", "example.com", strings.Repeat("long ", 6), "where: x", "= '${", "= 'it"} {
		if strings.Contains(text, unwanted) {
			t.Errorf("the output contains %q:\n%s", unwanted, text)
		}
	}
	if _, err := loadMapping(t, regexp.MustCompile(`: +# required`).ReplaceAllString(text, ": (none) #")); err != nil {
		t.Errorf("%v in\n%s", err, text)
	}
}

func TestFactsAndInvalidAnswers(t *testing.T) {
	t.Parallel()
	db, dialect := open(t, "sqlite")
	r := inferScript(t, db, dialect, "create table t (id integer primary key, user_id int, payload text, status text, saga_status text, expires_at text, region text)")
	before := r.Questions()
	for key, answer := range map[string]string{"key": "missing", "status.pending": None, "on_delivery": "x", "header_columns": "[a=missing]", "colour": "red", "where": ""} {
		if err := r.Answer(key, answer); err == nil || !reflect.DeepEqual(r.Questions(), before) {
			t.Errorf("%s: %q is accepted or changes the report: %v", key, answer, err)
		}
	}
	r, err := Infer(t.Context(), db, dialect, "t", Facts{Selected: []string{"id", "payload"}, None: []string{"key", "on_delivery", "expires_at"},
		Table: rowstore.Table{Where: "saga_status = 'A'", Status: &rowstore.Status{Column: "status", Pending: "OPEN", Published: "GONE"}}})
	if err != nil || len(r.Questions()) > 0 || r.Table.Status.Pending != "OPEN" || r.Table.Status.Published != "GONE" || !r.Table.Unordered {
		t.Errorf("%v:\n%s", err, mappingText(r))
	}
}

func TestConventionalTableListsAssumptions(t *testing.T) {
	t.Parallel()
	db, dialect := open(t, "sqlite")
	script := "create table t (id integer primary key, event_id text unique, aggregate_type text, aggregate_id text, event_type text, payload text, status text, retry_count int, next_retry_at text, published_at text); " +
		`insert into t values (9, 'e9', 'order', 'o', 'Paid', '{}', 'PENDING', 0, null, null), (8, 'e8', 'order', 'o', 'Placed', '{}', 'PENDING', 4, datetime('now', '+1 hour'), null)`
	for _, n := range strings.Split("12345", "") {
		script += "; insert into t values (" + n + ", 'e" + n + `', 'order', 'o', 'Placed', '{"orderId": 1}', 'PUBLISHED', 0, null, '2024-01-01')`
	}
	r := inferScript(t, db, dialect, script)
	assumesKey := func(a Assumption) bool { return a.Key == "key" && a.Text == "the message key is aggregate_id" }
	heldBack := func(f Finding) bool { return f.Name == HeldBack && strings.HasPrefix(f.Evidence, "1 row behind") }
	if len(r.Questions()) > 0 || !slices.ContainsFunc(r.Assumptions, assumesKey) || !slices.ContainsFunc(r.Finding, heldBack) {
		t.Fatalf("%+v\n%+v\n%+v", r.Questions(), r.Assumptions, r.Finding)
	}
	if err := r.Answer("key", None); err != nil || slices.ContainsFunc(r.Assumptions, assumesKey) || slices.ContainsFunc(r.Finding, heldBack) {
		t.Errorf("%v\n%+v\n%+v", err, r.Assumptions, r.Finding)
	}
	execScript(t, db, "alter table t add created_at text default '2024-01-01';\nupdate t set status = 'PROCESSING' where id = 9")
	r.Table.Status.Publishing, r.Table.CreatedAt = "PROCESSING", "created_at"
	stuck := func(f Finding) bool {
		return f.Name == "stuck" && strings.Contains(f.Fix, `set "status" = 'PENDING' where "status" = 'PROCESSING'`)
	}
	if judged, err := Judge(t.Context(), db, dialect, r.Table); err != nil || !slices.Contains(names(judged.Finding), "no-claim-time") || !slices.ContainsFunc(judged.Finding, stuck) {
		t.Errorf("a claim without a time is not reported: %+v, %v", judged, err)
	}
}

func TestExampleTablesNeedOnlyAnOrder(t *testing.T) {
	t.Parallel()
	for _, x := range [][3]string{{"orders", "postgres", "order_outbox"}, {"orders", "mysql", "order_outbox"}, {"events", "postgres", "outbox_events"}} {
		db, dialect := open(t, x[1])
		testdb.Script(t, db, filepath.Join("../../../examples/adopted", x[0], x[1]+".sql"))
		if r, err := Look(t.Context(), db, dialect, x[2]); err != nil || r.asks("order") != (x[0] == "events") || slices.ContainsFunc(r.Questions(), func(q Question) bool { return q.Key != "order" }) {
			t.Errorf("%v: %+v, %v", x, r, err)
		}
	}
}
