package pollquery

import (
	"database/sql"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	_ "modernc.org/sqlite"
	"pgregory.net/rapid"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt"
	"github.com/outrider-dev/outrider/rowstore"
)

const (
	statusTable = `create table outbox (id integer primary key, aggregate_id text, event_type text, payload text, status text not null default 'NEW',
		saga text, priority integer, cancelled boolean not null default false, hidden boolean, retry_count integer, next_retry_at timestamp, locked_at timestamp,
		valid_to timestamp, created_at timestamp not null default current_timestamp, published_at timestamp);
		insert into outbox (aggregate_id, event_type, payload, status) values ('a', 'A', '{}', 'SENT'), ('a', 'B', '{}', 'NEW'), ('b', 'A', '{}', 'FAILED')`
	keylessTable = `create table outbox (id text primary key, payload text, shipped boolean not null, deliver_after timestamp, created_at timestamp not null)`
	claimTable   = `create table outbox (id integer primary key, payload text, status text, pod text, began timestamp, updated_at timestamp)`
	plainTable   = `create table outbox (id integer primary key, aggregate_id text, payload text, region text)`
)

// openTable creates a table in SQLite. Tests of the reader give it any dialect, because the reader uses no database.
func openTable(t testing.TB, definition string) (*sql.DB, Table) {
	t.Helper()
	db, err := sql.Open("sqlite", filepath.Join(t.TempDir(), "shop.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	if _, err := db.Exec(definition); err != nil {
		t.Fatal(err)
	}
	table, err := ReadTable(t.Context(), db, outrider.SQLite, "outbox")
	if err != nil {
		t.Fatal(err)
	}
	table.Schema = "shop"
	return db, table
}

// parse reads a query as MySQL if it has a backtick, and otherwise as PostgreSQL.
func parse(sql string, table Table) (*Query, error) {
	if table.Dialect = outrider.Postgres; strings.Contains(sql, "`") {
		table.Dialect = outrider.MySQL
	}
	return Parse(sql, table)
}

var statementForms = []string{
	"select * from outbox where status = 'NEW' order by created_at",
	"\ufeff-- poll\nSELECT /* batch; 'x */ *\r\nFROM\u00a0outbox\nWHERE (status = 'NEW') AND 1=1\nORDER BY created_at LIMIT $1 OFFSET $2 FOR UPDATE SKIP LOCKED;\n",
	"select o1_0.id,o1_0.payload from shop.outbox o1_0 where o1_0.status = 'NEW' order by o1_0.created_at offset ? rows fetch first ? rows only for no key update of o1_0 skip locked",
	`select "shop"."outbox"."id" from only "shop"."outbox" where "shop"."outbox".status = 'NEW' order by "outbox".created_at limit :size`,
	"select `o`.* from `shop`.`outbox` as `o` force index (pending) where `o`.status = 'NEW' # new\n order by o.created_at limit ?, ? lock in share mode",
	"update outbox set locked_at = $1 where id in (select id from outbox where status = 'NEW' order by created_at limit $2 for update skip locked) returning *",
	"update outbox o set locked_at = now() where o.id = any(array(select i.id from outbox i where i.status = 'NEW' order by i.created_at limit 9)) and o.status = 'NEW' returning o.id",
	"update `outbox` set locked_at = now() where status = 'NEW' order by created_at limit 10",
	"update `outbox` o inner join (select id from outbox where status = 'NEW' order by created_at limit 5) b on b.id = o.id set o.locked_at = now()",
	"with batch as materialized (select id from outbox where status = 'NEW' order by created_at limit 5) update outbox o set locked_at = now() from batch b where o.id = b.id returning o.*",
	"with b as (select id from outbox where status = 'NEW' order by created_at limit 5), c as (update outbox set locked_at = now() where id in (select id from b) returning *) select * from c order by id",
	"delete from outbox where id = (select id from outbox where status = 'NEW' order by created_at limit 1) returning payload",
	"Hibernate: \n    select o1_0.id, o1_0.created_at as at from outbox o1_0 where o1_0.status = 'NEW' order by 2",
	"2024-05-01 10:00:00.1 DEBUG 7 --- [it's-1] org.hibernate.SQL : /* poll */ select * from outbox where status = 'NEW' order by created_at",
	"==>  Preparing: SELECT * FROM outbox WHERE status = 'NEW' ORDER BY created_at",
	"\x1b[35m[Hibernate]\x1b[0m \x1b[34mselect\x1b[0m * from outbox \x1b[34mwhere\x1b[0m status = \x1b[36m'NEW'\x1b[0m order by created_at",
	"DEBUG (0.001) select * from outbox where status = 'NEW' order by created_at; args=('NEW',); alias=default",
	`<select id="poll" resultType="Row">select * from outbox where <![CDATA[status = 'NEW']]> order by created_at limit #{n}</select>`,
	"-- poll\rselect `id` from outbox\rwhere status = 'NEW' order by created_at",
	"select `id` from \"outbox\" where status = 'NEW' order by created_at",
	"-- was: select 1\nselect * from outbox where status = 'NEW' order by created_at",
	"delete from outbox where ctid in (select ctid from outbox where status = 'NEW' order by created_at limit 1) returning payload",
	"delete from outbox using (select id from outbox where status = 'NEW' order by created_at limit 5) q where q.id = outbox.id returning outbox.*",
}

func TestStatementForms(t *testing.T) {
	t.Parallel()
	_, table := openTable(t, statusTable)
	for _, sql := range statementForms {
		q, err := parse(sql, table)
		if err != nil {
			t.Errorf("%s: %v", sql, err)
		} else if q.Condition() != "status = 'NEW'" || len(q.order) != 1 || q.order[0].String() != "created_at" || !q.LooksLikePoll() || q.RequireValues() != nil {
			t.Errorf("%s: condition %s, order %v, poll %t", sql, q.Condition(), q.order, q.LooksLikePoll())
		}
	}
	for _, sql := range []string{
		"select * from outbox where id = $1 for update", "select count(*) from outbox where status = $1 limit 1",
		"update outbox set status = $1 where locked_at < $2", "delete from outbox where id in (select id from outbox where published_at < $1 limit $2)",
	} {
		if q, err := parse(sql, table); err != nil || q.LooksLikePoll() {
			t.Errorf("%s is taken for a poll, or: %v", sql, err)
		}
	}
}

func TestEscapesAndQuotes(t *testing.T) {
	t.Parallel()
	_, table := openTable(t, statusTable)
	for sql, want := range map[string]string{
		"select * from outbox where retry_count &lt; 5":    "retry_count < 5",
		"select * from outbox where saga = '&lt;'":         "saga = '&lt;'",
		"select `id` from \"outbox\" where \"saga\" = 'A'": "`saga` = 'A'",
		"select `id` from outbox where saga = \"A\"":       `saga = "A"`,
	} {
		if q, err := parse(sql, table); err != nil || q.Condition() != want {
			t.Errorf("%s: got %+v, %v", sql, q, err)
		}
	}
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	_, table := openTable(t, statusTable)
	for sql, want := range map[string]string{
		" -- nothing\n;": "is empty",
		"status = 'NEW'": "must be a SELECT",
		`select * from outbox <where><if test="a">id = 1</if></where>`:                          "MyBatis template",
		"select * from outbox; drop table outbox":                                               "several statements",
		"select * from outbox where status = 'NEW":                                              "unclosed",
		"select * from outbox where a) or (b":                                                   "unbalanced",
		"select * from outbox where status = 'NEW' and":                                         "incomplete",
		"select e from OutboxEvent e where e.status = :status":                                  "JPQL",
		"from OutboxEvent where status = 'NEW'":                                                 "JPQL",
		"select o from Outbox o order by o.createdAt":                                           "no column createdAt",
		"select * from orders":                                                                  "reads orders, not table outbox",
		"select * from audit.outbox":                                                            "reads audit.outbox",
		"select o.* from outbox o left join orders r on r.id = o.id":                            "joins orders",
		"select o.* from outbox o, outbox p where o.id = p.id":                                  "joins outbox",
		"select id from outbox union select id from outbox":                                     "UNION",
		"select * from outbox where id = 1 or pg_try_advisory_xact_lock(id)":                    "calls pg_try_advisory_xact_lock",
		"select * from outbox o where not exists (select 1 from outbox where outbox.id < o.id)": "without an alias",
	} {
		if _, err := parse(sql, table); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", sql, err, want)
		}
	}
}

func TestPlaceholders(t *testing.T) {
	t.Parallel()
	_, table := openTable(t, statusTable)
	q, err := parse(`select * from outbox where status in(?,?) and (saga = :s or event_type = :s) and priority<$1 and retry_count = @p0 and payload::jsonb ? 'a?' limit ?`, table)
	if err != nil {
		t.Fatal(err)
	}
	if err := q.RequireValues(); err == nil || !strings.HasSuffix(err.Error(), "status in(?,?); saga = :s; event_type = :s; priority<$1; retry_count = @p0") {
		t.Errorf("got %v", err)
	}
	if p := q.Placeholders(); p[0].Column != "status" || p[2].Column != "saga" {
		t.Errorf("the placeholders are %+v", p)
	}
	for _, bad := range []string{"", "NEW", "'NEW", "1; select 2", "1) or (1", "?", "pg_sleep(9)"} {
		if q.Bind(bad) == nil {
			t.Errorf("%q was accepted", bad)
		}
	}
	for _, value := range []string{"'NEW'", "'RETRY'", "'A'", "5", "0"} {
		if err := q.Bind(value); err != nil {
			t.Fatal(err)
		}
	}
	const want = `status in('NEW','RETRY') and (saga = 'A' or event_type = 'A') and priority<5 and retry_count = 0 and payload::jsonb ? 'a?'`
	if q.Condition() != want || q.RequireValues() != nil {
		t.Errorf("got %s", q.Condition())
	}
}

// summarize returns the lines of the mapping, the keys that are asked for and the names of the findings.
func summarize(r *adopt.Report) (items []string) {
	for _, x := range r.Lines {
		items = append(items, strings.TrimSpace(x.Key)+": "+x.Value)
	}
	for _, q := range r.Questions() {
		items = append(items, "ask "+q.Key)
	}
	for _, f := range r.Finding {
		items = append(items, "finding "+f.Name)
	}
	return items
}

// keepQuery answers that the publisher selects no other rows than its query does.
func keepQuery(t *testing.T, r *adopt.Report) {
	t.Helper()
	for _, key := range []string{"status.pending", "where"} {
		for _, q := range r.Questions() {
			if q.Key != key || len(q.Choices) == 0 {
				continue
			}
			choice := q.Choices[0]
			if key == "where" {
				choice = q.Choices[len(q.Choices)-1]
			}
			if err := r.Answer(key, choice.Answer); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestFacts(t *testing.T) {
	t.Parallel()
	// Each case has the end of a query, and lines of its summary. No line may begin with a text after !.
	for definition, cases := range map[string]map[string]string{
		statusTable: {
			"where status = 'NEW' order by created_at, id":                                                                  "pending: NEW|published: SENT|order: [created_at]|created_at: created_at|attempts: retry_count|!where|!except|!finding query",
			"where status in ('FAILED', 'NEW') order by aggregate_id, id":                                                   "pending: [NEW, FAILED]|order: [id]|!failed",
			"where status = any(array['NEW'::text, 'RETRY']) or 'AGAIN' = status":                                           "pending: [NEW, RETRY, AGAIN]|!where",
			`where status = cast('NEW'::text as "public"."state")`:                                                          "pending: NEW|!where",
			"where status <> 'SENT'":                                                                                        "pending: [NEW, FAILED]|!where",
			"where lower(status) = 'new'":                                                                                   "column: status|where: lower(status) = 'new'",
			"where status = 'NEW' and event_type = 'A' and (saga = 'X' or hidden)":                                          "type: event_type|where: event_type = 'A' and (saga = 'X' or hidden)",
			"where status = 'NEW' and priority between 1 and 5":                                                             "where: priority between 1 and 5",
			"where status = 'NEW' and not cancelled and hidden is not true":                                                 "-: cancelled|-: hidden|!where",
			"where status = 'NEW' and hidden = false":                                                                       "where: hidden = false|!except",
			"where status = 'NEW' and retry_count < 5":                                                                      "where: retry_count < 5|!attempts",
			"where status = 'NEW' and (next_retry_at is null or next_retry_at <= now())":                                    "next_attempt: next_retry_at|!where|!finding query",
			"where status = 'NEW' and current_timestamp >= next_retry_at":                                                   "next_attempt: next_retry_at|finding query-null",
			"where status = 'NEW' and (valid_to > now() or valid_to is null)":                                               "expires_at: valid_to|!where",
			"where status = 'NEW' and valid_to >= now()":                                                                    `expires_at: valid_to|where: "valid_to" is not null`,
			"where status = 'NEW' and created_at < now() - interval '90 seconds'":                                           "min_age: 1m30s|!where",
			"where status = 'NEW' and created_at + '2 min'::interval < now()":                                               "min_age: 2m0s",
			"where `status` = 'NEW' && created_at < DATE_SUB(NOW(6), INTERVAL 1 HOUR)":                                      "min_age: 1h0m0s",
			"where `status` = 'NEW' and created_at < NOW ( ) - INTERVAL 5 SQL_TSI_SECOND":                                   "min_age: 5s",
			"where status = 'NEW' and created_at < datetime('now', '-5 seconds')":                                           "min_age: 5s",
			"where status = 'NEW' and created_at > now() - interval '1 day'":                                                "where: created_at > now() - interval '1 day'|!min_age|!expires_at",
			"where status = 'NEW' and created_at < now() - interval '1 month'":                                              "!min_age",
			"where status = 'NEW' and created_at::date < now() - interval '1 day'":                                          "!min_age",
			"where status = 'NEW' and created_at < '2024-05-01 10:00:00'":                                                   "finding query-constant",
			"where status = 'NEW' and id > 4711":                                                                            "finding query-constant",
			"where status = 'NEW' or status = 'FAILED' and retry_count < 3":                                                 "pending: [NEW, FAILED]|where: status = 'NEW' or status = 'FAILED' and retry_count < 3",
			"where status = 'NEW' or (status = 'FAILED' and next_retry_at <= now())":                                        "pending: [NEW, FAILED]|next_attempt: next_retry_at|!where",
			"where (status = 'NEW' and saga = 'X') or (status = 'PROCESSING' and locked_at < now() - interval '2 minutes')": "pending: NEW|publishing: PROCESSING|claimed_at: locked_at|stuck_after: 2m0s|where: saga = 'X'",
			"where status = 'NEW' or (status = 'FAILED' and locked_at < now() - interval '2 minutes')":                      "pending: [NEW, FAILED]|!stuck_after",
			"where published_at is null":                                                                                    "published_at: published_at|!status|!where",
			"where status = 'NEW' order by priority desc, created_at":                                                       "!order|finding query-order",
			"where status = 'NEW' order by created_at, priority desc, id":                                                   "order: [created_at]|finding query-order",
			"where status = 'NEW' order by id, priority desc":                                                               "order: [id]|!finding query",
			"where status = 'NEW' order by priority, next_retry_at":                                                         "!order|finding query-order",
			"where status = 'NEW' order by id desc":                                                                         "!order|finding query-order",
			"o where o.status = 'NEW' and exists (select 1 from orders r where r.id = o.aggregate_id)":                      `where: exists (select 1 from orders r where r.id = "outbox".aggregate_id)`,
		},
		claimTable: {
			"where status = 'NEW' order by 1": "order: [id]|!finding query-order",
			"where status = 'NEW' order by 9": "finding query-order",
			"UPDATE outbox set status = 'PROCESSING' where id in (select id from outbox where status = 'NEW' limit 5)":  "publishing: PROCESSING|!claimed_by|!finding query",
			"UPDATE outbox set status = 'PROCESSING', updated_at = now(), began = now(), pod = $1 where status = 'NEW'": "publishing: PROCESSING|claimed_at: began|claimed_by: pod|finding query-unused",
			"UPDATE outbox set status = 'SENT', began = now() where status = 'NEW' returning *":                         "!publishing|!claimed_at|finding query-unused",
		},
		keylessTable: {
			"where not shipped order by created_at":                             "column: shipped|pending: false|published: true|order: [created_at]|!ask status",
			"where shipped <> true and coalesce(deliver_after, now()) <= now()": "pending: false|available_at: deliver_after|!where",
		},
		plainTable: {
			"order by id limit 5": "ask delivered|!status",
			"where region = 'eu'": "where: region = 'eu'|ask status.column",
			"DELETE from outbox where id in (select id from outbox where region = 'eu' limit 5) returning *": "delivered: delete|where: region = 'eu'|!ask status|!ask delivered",
		},
	} {
		db, table := openTable(t, definition)
		guess, err := adopt.Infer(t.Context(), db, outrider.SQLite, "outbox", adopt.Facts{})
		if err != nil {
			t.Fatal(err)
		}
		for sql, want := range cases {
			if !strings.HasPrefix(sql, "DELETE") && !strings.HasPrefix(sql, "UPDATE") {
				sql = "select * from outbox " + sql
			}
			q, err := parse(sql, table)
			if err != nil {
				t.Fatalf("%s: %v", sql, err)
			}
			r, err := adopt.Infer(t.Context(), db, outrider.SQLite, "outbox", q.Facts(guess))
			if err != nil {
				t.Fatalf("%s: %v", sql, err)
			}
			keepQuery(t, r)
			got := summarize(r)
			for item := range strings.SplitSeq(want, "|") {
				prefix, absent := strings.CutPrefix(item, "!")
				if absent && slices.ContainsFunc(got, func(s string) bool { return strings.HasPrefix(s, prefix) }) || !absent && !slices.Contains(got, item) {
					t.Errorf("%s: want %s in\n%q", sql, item, got)
				}
			}
		}
	}
}

func inferWithQuery(t *testing.T, definition, sql string) *adopt.Report {
	t.Helper()
	db, table := openTable(t, definition)
	guess, err := adopt.Infer(t.Context(), db, outrider.SQLite, "outbox", adopt.Facts{})
	if err != nil {
		t.Fatal(err)
	}
	q, err := parse(sql, table)
	if err != nil {
		t.Fatal(err)
	}
	r, err := adopt.Infer(t.Context(), db, outrider.SQLite, "outbox", q.Facts(guess))
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestTieBreakerIsNotTheOrder(t *testing.T) {
	t.Parallel()
	const table = `create table outbox (id text primary key, aggregate_id text, payload text, status text, next_attempt_at timestamp, created_at timestamp);
		insert into outbox select column1, 'k', '{}', 'PENDING', null, datetime('now', -column2 || ' seconds')
			from (values ('d', 9), ('b', 8), ('e', 7), ('a', 6), ('f', 5), ('c', 4))`
	for order, want := range map[string]string{"next_attempt_at, id": "order: [created_at]", "id": "finding random-order"} {
		if got := summarize(inferWithQuery(t, table, "select * from outbox where status = 'PENDING' order by "+order)); !slices.Contains(got, want) {
			t.Errorf("order by %s: want %s in %q", order, want, got)
		}
	}
}

func TestQueryDoesNotOverrideTheRows(t *testing.T) {
	t.Parallel()
	const table = `create table outbox (id text primary key, aggregate_id text, aggregate_sequence integer, payload text, status text, created_at timestamp,
			unique (aggregate_id, aggregate_sequence));
		insert into outbox values ('c', 'k', 1, '{}', 'SENT', '2024-01-01'), ('a', 'k', 2, '{}', 'FAILED', '2024-01-02'), ('b', 'k', 3, '{}', 'NEW', '2024-01-03')`
	got := summarize(inferWithQuery(t, table, "select * from outbox where status = 'NEW' order by created_at"))
	if !slices.Contains(got, "order: [aggregate_sequence]") || !slices.Contains(got, "ask status.pending") { // another job may retry the failed row
		t.Errorf("got %q", got)
	}
}

func TestQueryKeepsQuestionAboutCountedDelivery(t *testing.T) {
	t.Parallel()
	const table = `create table outbox (id integer primary key, aggregate_id text, payload text, attempts integer, sent_at timestamp);
		insert into outbox select column1, 'k', '{}', column1 < 5, iif(column1 < 5, current_timestamp, null) from (values (1), (2), (3), (4), (5), (6))`
	if got := summarize(inferWithQuery(t, table, "select * from outbox where sent_at is null and attempts < 20")); !slices.Contains(got, "ask on_delivery") {
		t.Errorf("got %q", got)
	}
}

func TestQueryKeepsQuestionsAboutOtherColumns(t *testing.T) {
	t.Parallel()
	const table = `create table outbox (id integer primary key, aggregate_id text, channel text, region text, payload text, status text);
		insert into outbox select column1, 'a', iif(column1 % 2, 'KAFKA', 'SEARCH'), 'eu', '{}', iif(column1 < 5, 'SENT', 'PENDING')
			from (values (1), (2), (3), (4), (5), (6))`
	for condition, want := range map[string]string{
		"": `"channel = 'KAFKA'"`,
		" and (region = 'eu' or aggregate_id = 1)": `"(region = 'eu' or aggregate_id = 1) AND channel = 'KAFKA'"`,
		" and channel = 'KAFKA'":                   "",
	} {
		r, got := inferWithQuery(t, table, "select * from outbox where status = 'PENDING'"+condition), ""
		for _, q := range r.Questions() {
			if q.Key == "where" {
				got = strings.ReplaceAll(q.Choices[0].Answer, `\"`, "")
			}
		}
		if got != want {
			t.Errorf("%q: the first choice for where is %q, want %q", condition, got, want)
		}
	}
}

func TestFactsKeepTheFilterOfALibrary(t *testing.T) {
	t.Parallel()
	_, table := openTable(t, statusTable)
	guess := &adopt.Report{Preset: "a library", Table: rowstore.Table{PublishedAt: "published_at", Where: "event_type = 'A' or event_type = 'B'"}}
	for condition, want := range map[string]string{"": "", " and saga = 'X'": "(event_type = 'A' or event_type = 'B') and saga = 'X'"} {
		q, err := parse("select * from outbox where published_at is null"+condition, table)
		if err != nil {
			t.Fatal(err)
		}
		// Without Where, the library supplies its own condition.
		if facts := q.Facts(guess); len(facts.Partial) > 0 || facts.Table.Where != want {
			t.Errorf("%q: %+v", condition, facts)
		}
	}
}

// Users paste truncated statements, and the statistics contain arbitrary ones. A statement that is
// accepted must yield one condition with balanced parentheses.
func TestDamagedStatements(t *testing.T) {
	t.Parallel()
	db, table := openTable(t, statusTable)
	guess, err := adopt.Infer(t.Context(), db, outrider.SQLite, "outbox", adopt.Facts{})
	if err != nil {
		t.Fatal(err)
	}
	extra := strings.Fields(`( ) () , . ; and or not in = < is null select from where with as on using order by ? :: [ ] case end now() status id outbox 'x'`)
	rapid.Check(t, func(t *rapid.T) {
		words := strings.Fields(strings.NewReplacer("(", " ( ", ")", " ) ").Replace(rapid.SampledFrom(statementForms).Draw(t, "form")))
		for range rapid.IntRange(1, 3).Draw(t, "edits") {
			i := rapid.IntRange(0, len(words)).Draw(t, "position")
			end := min(len(words), i+rapid.IntRange(0, 4).Draw(t, "removed"))
			words = slices.Replace(words, i, end, rapid.SliceOfN(rapid.SampledFrom(extra), 0, 2).Draw(t, "added")...)
		}
		q, err := parse(strings.Join(words, " "), table)
		if err != nil {
			return
		}
		q.LooksLikePoll()
		for _, condition := range []string{q.Condition(), q.Facts(guess).Table.Where} {
			if ts, err := tokenize(condition, q.table.Dialect); err != nil || !ts.isBalanced() || ts.has(";") {
				t.Fatalf("condition %s: %v", condition, err)
			}
		}
	})
}
