package rowstore_test

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// The columns source, state and attempts also exist in the delivery state tables.
const envelopesDDL = `create table envelopes (id bigint primary key, content text, source text, state varchar(20),
	status varchar(20) not null default 'PENDING', attempts int not null default 0, claimed_at bigint, created bigint default 1000000000000)`

// member returns the SQL for a member of the JSON in a column. It fails if the column is not JSON.
func (db *database) member(column, name string) string {
	path := column + `, '$.` + name + `'`
	return db.byDialect(column+`::json ->> '`+name+`'`, `json_unquote(json_extract(`+path+`))`, `json_extract(`+path+`)`)
}

// envelopes maps the payload to a member of content, and the key to a member of source.
func (db *database) envelopes() rowstore.Table {
	return rowstore.Table{
		Name: "envelopes", Payload: rowstore.SQL(db.member("content", "Value")), Key: rowstore.SQL(db.member("source", "k")),
		CreatedAt: "created", Attempts: "attempts", Status: &rowstore.Status{Failed: "FAILED", Discarded: "DISCARDED"},
	}
}

// addEnvelopes inserts rows with consecutive IDs. Each is KEY:VALUE, where ! stands for text that is not JSON.
func (db *database) addEnvelopes(t *testing.T, id int, rows ...string) {
	t.Helper()
	document := func(name, value string) string {
		if value == "!" {
			return `'{not json'`
		}
		return `'{"` + name + `": "` + value + `"}'`
	}
	for i, row := range rows {
		key, value, _ := strings.Cut(row, ":")
		db.exec(t, fmt.Sprintf(`insert into envelopes (id, source, content) values (%d, %s, %s)`, id+i, document("k", key), document("Value", value)))
	}
}

// reset empties the tables, so that the cases of a test can share a database.
func (db *database) reset(t *testing.T) {
	t.Helper()
	for _, table := range []string{"envelopes", "outbox_row_exceptions", "outbox_row_done", "outbox_row_deliveries", "outbox_row_claims", "outbox_row_leases", "outbox_row_sources"} {
		db.exec(t, `delete from `+table)
	}
}

func showOne(t *testing.T, s store.Store, id string) store.Detail {
	t.Helper()
	details, err := s.(store.Inspector).Show(t.Context(), id)
	if err != nil || len(details) != 1 {
		t.Fatalf("show %s returned %+v, %v", id, details, err)
	}
	return details[0]
}

func expectError(t *testing.T, s store.Store, row, want string) {
	t.Helper()
	if got := showOne(t, s, row).Entries[0].Message; !strings.Contains(got, want) {
		t.Fatalf("row %s has the error %q, want %q", row, got, want)
	}
}

func TestExpressions(t *testing.T) {
	t.Parallel()
	onEach(t, envelopesDDL, func(t *testing.T, db *database) {
		db.migrateOps(t)
		for _, c := range []struct {
			name string
			run  func(*testing.T, *database)
		}{
			{"every part of a message", expressEveryPart}, {"failing rows", isolateFailingExpressions}, {"null payload", refuseNullPayload},
			{"failing where", isolateFailingWhere}, {"tasks", isolateFailingTasks}, {"changed row", resendChangedInput},
			{"archive", archiveExpressions}, {"dropped column", keepRowsOnStatementError}, {"mistakes", refuseMistakenSQL},
		} {
			db.reset(t)
			t.Run(c.name, func(t *testing.T) { c.run(t, db) })
		}
	}, "Postgres", "MySQL", "SQLite")
}

func expressEveryPart(t *testing.T, db *database) { //nolint:thelper // the body of a subtest
	large := strings.Repeat("x", 20_000) // too large to be read with its row
	db.addEnvelopes(t, 1, "a:one", "b:"+large, "!:other")
	db.exec(t, `update envelopes set state = case when id < 3 then 'eu' end`)
	table := db.envelopes()
	table.Status, table.Attempts = nil, "" // each query then refers to outbox_row_done
	table.Where = `state like 'e%' and ` + db.byDialect(`source::jsonb ?| '{k,x}' and source::jsonb ? 'k'`, `source <> '?'`, `[source] <> '?'`) + ` -- it's a comment`
	table.EventID = rowstore.SQL(db.byDialect(`$$e-$$ || id`, `concat('e-', id)`, `'e-' || id`) + `;`)
	table.AggregateType, table.AggregateID = rowstore.SQL(`upper(envelopes.state)`), rowstore.SQL(`id + 10`)
	table.Type, table.ContentType = rowstore.SQL(`'{done} $1 ? 100%s'`), rowstore.SQL(`'text/plain' /* ) */`)
	table.Headers, table.Topic = rowstore.SQL(`source`), rowstore.SQL(`lower('Orders')`)
	table.HeaderColumns = []string{"state", "equal=" + rowstore.SQL(`case when id = 1 then 'yes' end`)}
	s := db.open(t, table)
	records := newLeaseOwner(t, s).claim().Records
	if len(records) != 2 || string(records[1].Payload) != large {
		t.Fatalf("claimed %.300v", fmt.Sprint(records))
	}
	r := records[0]
	if got, want := fmt.Sprintf("%s|%s|%s|%s|%s|%s|%s", r.ID, r.AggregateType, r.AggregateID, r.Type, r.Key, r.ContentType, r.Payload),
		"e-1|EU|11|{done} $1 ? 100%s|a|text/plain|one"; got != want {
		t.Errorf("the record is %s, want %s", got, want)
	}
	if want := map[string]string{"k": "a", "topic": "orders", "state": "eu", "equal": "yes"}; !maps.Equal(r.Headers, want) {
		t.Errorf("the headers are %v, want %v", r.Headers, want)
	}
	if got := showOne(t, s, "e-2").Record.Row; got != "2" {
		t.Errorf("event e-2 is row %s", got)
	}
	for topic, want := range map[string]string{"state": "eu", "=orders": "orders"} {
		if got := showOne(t, db.open(t, rowstore.Table{Name: "envelopes", Topic: topic}), "1").Record.Headers["topic"]; got != want {
			t.Errorf("topic: %s gives the header %q", topic, got)
		}
	}
}

func isolateFailingExpressions(t *testing.T, db *database) { //nolint:thelper // the body of a subtest
	db.addEnvelopes(t, 1, "a:1", "a:!", "a:3", "!:4", "b:5", "!:!", "c:7")
	table := db.envelopes()
	table.Status.Publishing, table.ClaimedAt = "PUBLISHING", "claimed_at"
	preview, err := rowstore.PreviewTable(t.Context(), db.DB, db.dialect, table, 3)
	if err != nil || preview.Due != 7 || preview.First[0].Err != nil || preview.First[1].Err == nil || string(preview.First[2].Record.Payload) != "3" {
		t.Fatalf("the preview is %+v, %v", preview, err)
	}
	s := db.open(t, table)
	o := newLeaseOwner(t, s)
	o.expectDelivery("1 5 7") // row 3 waits for row 2
	maintainOnce(t, s)
	operator := db.open(t, table) // it has not seen a failure
	page, err := operator.(store.Inspector).List(t.Context(), store.ListParams{Key: "a"})
	if err != nil || len(page.Entries) != 3 || page.Entries[2].Reason != "held behind 2" {
		t.Fatalf("key a has %+v, %v", page.Entries, err)
	}
	expectFailed(t, operator, "2:claim_rejected", "4:claim_rejected", "6:claim_rejected")
	expectError(t, operator, "2", "payload: the SQL expression failed on this row")
	expectError(t, operator, "4", "key: the SQL expression failed on this row")
	if d, err := operator.(store.SQLStore).Diagnose(t.Context()); err != nil || d.LargestBytes != 1 {
		t.Fatalf("the diagnosis is %+v, %v", d, err)
	}

	db.exec(t, `update envelopes set content = '{"Value": "2"}' where id = 2`)
	rowOperator{operator, t, "main"}.apply(store.Redrive, "2")
	rowOperator{operator, t, "main"}.apply(store.Discard, "6")
	o.expectDelivery("2 3")
	db.exec(t, `update envelopes set source = '{"k": "d"}' where id = 4`)
	maintainOnce(t, s)
	o.expectDelivery("4")
	expectFailed(t, operator)
}

func refuseNullPayload(t *testing.T, db *database) { //nolint:thelper // the body of a subtest
	db.addEnvelopes(t, 1, "a:1")
	table := db.envelopes()
	table.Payload = rowstore.SQL(db.member("content", "value"))
	s := db.open(t, table)
	o := newLeaseOwner(t, s)
	o.expectDelivery("")
	expectError(t, s, "1", "returned NULL")
	noError(t, o.Leave(t.Context()))
	table.NoPayload = true
	s = db.open(t, table)
	maintainOnce(t, s)
	newLeaseOwner(t, s).expectDelivery("1")
}

func isolateFailingWhere(t *testing.T, db *database) { //nolint:thelper // the body of a subtest
	table := rowstore.Table{Name: "envelopes", Payload: "content", Status: &rowstore.Status{}, Where: db.member("source", "k") + ` = 'a'`}
	s := db.open(t, table)
	o := newLeaseOwner(t, s)
	db.addEnvelopes(t, 1, "a:1", "!:2", "b:3", "!:4", "a:5", "!:6")
	maintainOnce(t, s) // MariaDB reports only a warning
	o.expectDelivery("1 5")
	operator := db.open(t, table)
	maintainOnce(t, operator)
	expectFailed(t, operator, "2:claim_rejected", "4:claim_rejected", "6:claim_rejected")
	expectError(t, operator, "2", "where: the SQL expression failed on this row")
	if preview, err := rowstore.PreviewTable(t.Context(), db.DB, db.dialect, table, 9); err != nil || len(preview.First) != 3 || preview.First[0].Err == nil {
		t.Fatalf("the preview is %+v, %v", preview, err)
	}

	db.exec(t, `update envelopes set source = case when id = 2 then '{"k": "a"}' else '{"k": "b"}' end where id in (2, 4)`)
	expectRetried(t, operator, "2", 1)
	rowOperator{operator, t, "main"}.apply(store.Discard, "6")
	o.expectDelivery("2")
	maintainOnce(t, s)
	o.expectDelivery("") // row 4 does not match
	expectFailed(t, db.open(t, table))
}

func isolateFailingTasks(t *testing.T, db *database) { //nolint:thelper // the body of a subtest
	db.addEnvelopes(t, 1, "!:1", "a:!", "b:3", "a:4", "a:5")
	db.exec(t, `update envelopes set state = case when id = 4 then '{' else '{"go": "y"}' end`)
	table := db.envelopes()
	table.Type, table.Key, table.Where = table.Key, "", db.member("state", "go")+` = 'y'`
	table.Status.Publishing, table.ClaimedAt = "RUNNING", "claimed_at"
	q := db.tasks(t, table, 0)
	task := take(t, q, "a")
	if task == nil || task.Row != "5" || task.Type != "a" || string(task.Payload) != "5" {
		t.Fatalf("took %+v, want row 5", task)
	}
	noError(t, q.End(t.Context(), task, store.Outcome{State: store.Published, Attempts: 1}))
	if types, err := db.tasks(t, table, 0).Types(t.Context(), 10); err != nil || fmt.Sprint(types) != "[a b]" {
		t.Errorf("the types are %v, %v", types, err)
	}
	expectFailed(t, db.open(t, table), "1:claim_rejected", "2:claim_rejected", "4:claim_rejected")

	db.exec(t, `update envelopes set source = '{"k": "b"}' where id = 1`)
	expectRetried(t, db.open(t, table), "1", 1)
	if task := take(t, q, "a"); task != nil {
		t.Fatalf("a worker for type a took %+v", task.Record)
	}
	if got := takeAll(t, q); got != "1 3" {
		t.Errorf("took rows %s, want 1 3", got)
	}
}

func resendChangedInput(t *testing.T, db *database) { //nolint:thelper // the body of a subtest
	db.addEnvelopes(t, 1, "a:old", "b:same")
	table := db.envelopes()
	table.Status.Publishing = "PUBLISHING"
	table.HeaderColumns = []string{"status=" + rowstore.SQL(`lower(status)`)} // the claim changes it
	o := newLeaseOwner(t, db.open(t, table))
	sent := o.start()
	db.exec(t, `update envelopes set content = '{"Value": "new"}' where id = 1`)
	noError(t, o.Commit(t.Context(), o.settlement(sent)))
	db.expectColumn(t, `select status from envelopes order by id`, "PENDING PUBLISHED")
	if again := o.start().Records; len(again) != 1 || string(again[0].Payload) != "new" || again[0].ID == sent.Records[0].ID {
		t.Fatalf("sent %+v again", again)
	}
}

func archiveExpressions(t *testing.T, db *database) { //nolint:thelper // the body of a subtest
	db.addEnvelopes(t, 1, "a:1", "b:!")
	db.exec(t, `update envelopes set status = 'PUBLISHED'`)
	table := db.envelopes()
	table.EventID = table.Key
	s := db.open(t, table)
	o := newLeaseOwner(t, s)
	c := db.cleaner(t, table)
	c.expectRefusal(eraseAfterWeek, "SQL expression")
	events := c.run(afterWeek, 2)
	if r := events[0].Record; r.ID != "a" || string(r.Payload) != "1" || *events[1].Columns["content"] != "{not json" {
		t.Fatalf("archived %+v", events)
	}
	if rows, err := s.(store.SQLStore).Reinsert(t.Context(), "main", events, nil, nil); err != nil || fmt.Sprint(rows) != "[1 2]" {
		t.Fatalf("reinserted %v, %v", rows, err)
	}
	o.expectDelivery("1")
	expectFailed(t, s, "2:claim_rejected")
}

func keepRowsOnStatementError(t *testing.T, db *database) { //nolint:thelper // the body of a subtest
	db.addEnvelopes(t, 1, "a:1")
	db.exec(t, `create table names (name text)`)
	table := db.envelopes()
	table.Type = rowstore.SQL(`(select max(n.name) from names n)`)
	s := db.open(t, table)
	o := newLeaseOwner(t, s)
	db.exec(t, `alter table names rename to other_names`)
	if c, err := o.Claim(t.Context(), store.ClaimParams{Lease: o.lease, MaxRecords: 10, MaxBytes: 1 << 20}); err == nil {
		t.Fatalf("claimed %+v without the table", c)
	}
	db.exec(t, `alter table other_names rename to names`)
	o.expectDelivery("1")
}

func refuseMistakenSQL(t *testing.T, db *database) { //nolint:thelper // the body of a subtest
	db.addEnvelopes(t, 1, "a:1")
	mistakes := []struct {
		key    string
		change func(*rowstore.Table)
	}{
		{"payload", func(m *rowstore.Table) { m.Payload = rowstore.SQL(`contnet`) }},
		{"type", func(m *rowstore.Table) { m.Type = rowstore.SQL(`max(state)`) }},
		{"topic", func(m *rowstore.Table) { m.Topic = rowstore.SQL(`'a'; delete from envelopes`) }},
		{"key", func(m *rowstore.Table) { m.Key = rowstore.SQL(`lower(status)`) }},
		{"where", func(m *rowstore.Table) { m.Where = `state = = 1` }},
		{"header_columns[1]", func(m *rowstore.Table) { m.HeaderColumns = []string{"state", "h=" + rowstore.SQL(`no_such(id)`)} }},
		{"on_delivery.state", func(m *rowstore.Table) { m.OnDelivery = map[string]string{"state": rowstore.SQL(`missing`)} }},
	}
	for _, m := range mistakes {
		table := db.envelopes()
		m.change(&table)
		err := rowstore.Check(t.Context(), db.DB, db.dialect, table)
		if mistake, ok := errors.AsType[*rowstore.SQLError](err); !ok || mistake.Key != m.key {
			t.Errorf("%s: got %v", m.key, err)
		}
	}
	if err := rowstore.Check(t.Context(), db.DB, db.dialect, rowstore.Table{Name: "envelopes", CreatedAt: rowstore.SQL(`created`)}); !strings.Contains(fmt.Sprint(err), "created_at: must be a column") {
		t.Errorf("created_at: got %v", err)
	}
	if db.dialect != outrider.Postgres {
		return
	}
	db.exec(t, `create sequence counter`)
	for expression, want := range map[string]string{`nextval('counter')`: "read-only", `id::oid`: "lo_get", `generate_series(1, 2)`: "set-returning"} {
		err := rowstore.Check(t.Context(), db.DB, db.dialect, rowstore.Table{Name: "envelopes", Payload: rowstore.SQL(expression)})
		if _, ok := errors.AsType[*rowstore.SQLError](err); !ok || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", expression, err, want)
		}
	}
}

// A timeout inside an expression is not the fault of the row.
func TestTransientErrorInExpressionFailsNoRow(t *testing.T) {
	t.Parallel()
	db := onPostgres(t)
	db.exec(t, envelopesDDL+`; create table faults (code text); create function body(t text) returns bytea language plpgsql as $$
		declare c text := (select code from faults); begin if c is not null then raise sqlstate '57014' using message = c; end if; return convert_to(t, 'UTF8'); end $$`)
	db.addEnvelopes(t, 1, `a:\\`)
	s := db.open(t, rowstore.Table{Name: "envelopes", Payload: rowstore.SQL(`body(content)`), Status: &rowstore.Status{}})
	o := newLeaseOwner(t, s)
	db.exec(t, `insert into faults values ('canceled')`)
	if c, err := o.Claim(t.Context(), store.ClaimParams{Lease: o.lease, MaxRecords: 10, MaxBytes: 1 << 20}); err == nil {
		t.Fatalf("claimed %+v", c)
	}
	db.exec(t, `delete from faults`)
	expectFailed(t, s)
	if records := o.claim().Records; len(records) != 1 || string(records[0].Payload) != `{"Value": "\\"}` {
		t.Fatalf("claimed %+v", records)
	}
}

func TestExpressionOnUnmappedPayloadIsNotItsMapping(t *testing.T) {
	t.Parallel()
	db := onSQLite(t)
	db.exec(t, envelopesDDL)
	db.addEnvelopes(t, 1, "a:1")
	s := db.open(t, rowstore.Table{Name: "envelopes", Key: rowstore.SQL(db.member("content", "Value")), Status: &rowstore.Status{}})
	_, err := s.Join(t.Context(), store.JoinParams{Relay: "r", TTL: time.Hour, Grace: time.Hour, Destinations: []store.Destination{{Name: "main"}}})
	if !strings.Contains(fmt.Sprint(err), "column content has content") {
		t.Errorf("got %v", err)
	}
}
