package combined

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// bothDialects is SQL or YAML in which «A|B» stands for A on PostgreSQL and B on MySQL.
type bothDialects string

func (text bothDialects) on(server string) string {
	rest, out := string(text), ""
	for {
		before, choice, found := strings.Cut(rest, "«")
		if out += before; !found {
			return out
		}
		choice, rest, _ = strings.Cut(choice, "»")
		postgres, mysql, _ := strings.Cut(choice, "|")
		if server == "postgres" {
			out += postgres
		} else {
			out += mysql
		}
	}
}

const serialID = "id «bigserial|bigint auto_increment» primary key, "

// copiedMappings have rows in which $ stands for a digit, so that each can be inserted before and after the installation.
var copiedMappings = map[string]struct {
	columns, mapping, into bothDialects
	rows                   []bothDialects
}{
	"derived IDs and headers": {
		"id bigint primary key, status varchar(12) default 'NEW', k varchar(20), body text, meta text, tp varchar(60), ct varchar(30), flag boolean, at «timestamptz|timestamp(3) null», made «timestamp|datetime(6)»",
		`status: {pending: NEW, publishing: BUSY, published: SENT}, key: k, type: =Placed, payload: body, headers: meta, content_type: ct, created_at: made, zone: "+09:00", header_columns: [traceparent=tp, flag, at], topic: =orders`,
		"id, k, body, meta, tp, ct, flag, at, made",
		[]bothDialects{
			`1$, 'a', '{"n": "é"}', ' {"nested": {"b":1.50,  "a":[1]}, "flag": "mine", "traceparent": "00-1-2-01", "none": null} ', 'plain', 'application/json', true, '2026-01-02 03:04:05.120', '2026-01-02 03:04:05.678901'`,
			`2$, null, 'not json', 'not "json"', null, null, null, null, null`,
			`-3$, '', '', '[1]', null, 'text/plain', false, null, '1960-01-01'`,
			`922337203685477580$, 'a', null, '{ }', null, '', null, null, '2050-01-01'`,
			`5$, 'a', '1', 'null', null, 'a/b', null, null, '2026-01-02'`,
		}},
	"text IDs, deleted after delivery": {
		"id varchar(40) primary key, ref «bytea|varbinary(16)», body «bytea|blob», made bigint, due bigint",
		"delivered: delete, aggregate_id: ref, payload: body, content_type: =application/octet-stream, created_at: made, available_at: due, zone: UTC, unit: ms, order: [made, id]",
		"id, ref, body, made, due",
		[]bothDialects{
			`'01ARZ3NDEKTSV4RRFFQ69G5FA$', «'\x00ff'|x'00ff'», «'\x00ff80'|x'00ff80'», 1700000000000, null`,
			`'6F9619FF-8B86-4011-B42D-00C04FC964F$', «'\x6f9619ff8b864011b42d00c04fc964ff'|x'6f9619ff8b864011b42d00c04fc964ff'», 'b', 1700000000001, 1700000000000`,
			`'6f9619ff-8b86-4011-b42d-00c04fc964a$', null, 'c', 0, null`,
		}},
	"SQL expressions": {
		serialID + "sent «timestamptz|datetime(6)», uid «uuid|binary(16)», kind varchar(20), doc json, approved boolean default true",
		`published_at: sent, event_id: uid, where: "shop_outbox.approved and kind <> 'it''s?'", key: {sql: "«doc ->> 'k'|json_unquote(json_extract(doc, '$.k'))»"}, ` +
			`payload: {sql: "«doc -> 'body'|json_extract(doc, '$.body')»"}, topic: {sql: "concat('shop.#', lower(kind))"}, ` +
			`header_columns: [{name: traceparent, sql: "concat('00-', id)"}, {name: raw, sql: "«decode('ff', 'hex')|unhex('ff')»"}, {name: utf, sql: "«convert_to(kind, 'UTF8')|cast(kind as binary)»"}]`,
		"uid, kind, doc",
		[]bothDialects{
			`«'6f9619ff-8b86-4011-b42d-00c04fc964a$'|x'6f9619ff8b864011b42d00c04fc964a$'», 'Café', '{"k": "a", "body": {"z": 1,  "a": 2}}'`,
			`null, 'Order', '{"body": "text"}'`,
		}},
	"no status": {
		serialID + "kind varchar(20), body «jsonb|json», made «timestamptz|timestamp(6) null»",
		"delivered: note, unordered: true, type: kind, payload: body, created_at: made",
		"kind, body, made",
		[]bothDialects{`'a', '{"b":1,"a":2}', '2026-01-02 03:04:05.5'`, `null, null, '2026-01-01'`}},
}

// TestCopiesEqualTheFirstDestinationsMessages compares everything that a sink receives, for existing
// rows and for those that the trigger copies in a session with another time zone.
func TestCopiesEqualTheFirstDestinationsMessages(t *testing.T) {
	t.Parallel()
	for name, m := range copiedMappings {
		for _, server := range copyServers(t) {
			t.Run(name+"/"+server, func(t *testing.T) {
				t.Parallel()
				c := newCopiedTable(t, server, m.columns.on(server), m.mapping.on(server))
				session, err := c.db.connect(superuser).Conn(t.Context())
				check(t, err)
				defer session.Close()
				_, err = session.ExecContext(t.Context(), c.choose("set timezone = 'Asia/Seoul'", "set time_zone = '+09:00'"))
				check(t, err)
				insert := func(digit string) {
					for _, row := range m.rows {
						values := strings.ReplaceAll(row.on(server), "$", digit)
						_, err := session.ExecContext(t.Context(), fmt.Sprintf("insert into shop_outbox (%s) values (%s)", m.into, values))
						check(t, err)
					}
				}
				insert("1")
				c.configure("first, from: earliest", "second, from: earliest", "third, from: earliest")
				wantText(t, c.run(superuser, "migrate", "up"), fmt.Sprintf("copied %d existing rows", len(m.rows)), "sends copies to second, third")
				insert("2")
				c.start(superuser)
				lines := func(destination string) (sorted []string) {
					for _, message := range c.awaitIDs(destination, 2*len(m.rows)) {
						sorted = append(sorted, message.line)
					}
					return slices.Sorted(slices.Values(sorted))
				}
				first := lines("first")
				for _, other := range []string{"second", "third"} {
					if got := lines(other); !slices.Equal(got, first) {
						t.Errorf("%s has received:\n%s\nfirst has received:\n%s", other, got, first)
					}
				}
			})
		}
	}
}

// TestCopiesFollowUpdates checks which statements make a copy, and that no mapping error rejects one.
func TestCopiesFollowUpdates(t *testing.T) {
	t.Parallel()
	for _, server := range copyServers(t) {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			c := newCopiedTable(t, server, "id int primary key, status varchar(12) default 'PENDING', approved boolean default true, body varchar(200), kind varchar(9), made bigint not null default 1",
				bothDialects(`status: {publishing: BUSY, failed: FAILED}, created_at: made, unit: s, where: approved, type: kind, payload: {sql: "«body::json -> 'a'|json_extract(body, '$.a')»"}`).on(server))
			c.configure("first", "second, from: earliest")
			c.db.exec(superuser, `insert into shop_outbox (id, status, approved, body) values (1, 'PUBLISHED', true, '{"a": 1}'), (2, 'PENDING', false, '{"a": 2}')`)
			c.run(superuser, "migrate", "up")
			if out := c.run(superuser, "migrate", "up"); strings.Contains(out, "installed") {
				t.Errorf("a repeated migration changes something:\n%s", out)
			}
			const good = `position('capture-error' in concat(headers)) = 0`
			for _, step := range []struct {
				statement    bothDialects
				good, failed int
			}{
				{`insert into shop_outbox (id, status, body) values (3, 'PUBLISHED', '{"a": 3}'), (4, 'DRAFT', '{"a": 4}')`, 1, 0}, // the copy of row 1, which existed before
				{`update shop_outbox set approved = true where id = 2`, 2, 0},
				{`update shop_outbox set status = 'PENDING' where id = 4`, 3, 0},
				{`update shop_outbox set approved = false`, 3, 0},
				{`update shop_outbox set approved = true`, 3, 0},
				{`update shop_outbox set status = 'BUSY' where id = 2`, 3, 0},
				{`update shop_outbox set status = 'FAILED' where id = 2`, 3, 0},
				{`update shop_outbox set status = 'PENDING'`, 3, 0}, // a retry or replay for the first destination
				{`update shop_outbox set body = '{"a": 5}' where id = 4`, 4, 0},
				{`insert into shop_outbox (id, body) values (6, 'secret')`, 4, 1},
				{`update shop_outbox set status = 'FAILED' where id = 6`, 4, 1},
				{`delete from shop_outbox`, 4, 1},
				{`alter table shop_outbox «alter column kind type text|modify kind text»`, 4, 1},
				{`insert into shop_outbox (id, body, kind) values (7, '{"a": 7}', 'x')`, 5, 1},
				{`alter table shop_outbox drop column kind`, 5, 1},
				{`insert into shop_outbox (id, body) values (8, '{"a": 8}')`, 5, 2},
				{`update shop_outbox set status = 'BUSY'`, 5, 2},
			} {
				c.db.exec(superuser, "%s", step.statement.on(server))
				if good, failed := c.copyCount(good), c.copyCount("not "+good); good != step.good || failed != step.failed {
					t.Fatalf("after %s: %d good and %d failed copies, want %d and %d", step.statement, good, failed, step.good, step.failed)
				}
			}
			if n := c.copyCount(`position('original_id' in concat(headers)) > 0`); n != 1 {
				t.Errorf("%d copies name an original ID, want the one of the changed row", n)
			}
			if n := c.copyCount(`position('secret' in concat(headers)) > 0`); n != 0 {
				t.Error("an error quotes the payload")
			}
			if server == "postgres" {
				c.db.exec(superuser, `alter table shop_outbox add kind text; insert into shop_outbox (id, body) values (9, '{"a": 0}'); update shop_outbox set body = '{"a": 9}' where id = 9`)
				if all, final := c.copyCount("aggregate_id = '9'"), c.copyCount("payload = '9'"); all != 1 || final != 1 {
					t.Errorf("a row that its own transaction has updated has %d copies, %d with the final payload", all, final)
				}
				return
			}
			c.db.exec(superuser, "drop database %s", c.copyDatabase())
			c.db.exec(superuser, `insert into shop_outbox (id, body) values (9, '{"a": 9}')`)
		})
	}
}

func TestMappingsThatCopiesCannotFollow(t *testing.T) {
	t.Parallel()
	for _, server := range testkit.Variants(t, "postgres", "mysql") {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			c := newCopiedTable(t, server, "id int primary key, status varchar(12), body text, due timestamp null", "")
			c.db.exec(superuser, "create table tenants (tenant int)")
			for setting, reason := range map[string]string{
				`expires_at: due`:                                 "do not expire",
				`where: "due < now()"`:                            "depends on the current time",
				`where: "id in (select tenant from tenants)"`:     "reads table tenants",
				`key: {sql: "(select max(tenant) from tenants)"}`: "reads table tenants",
			} {
				c.mapping = "status: {column: status}, payload: body, " + setting
				c.configure("first", "second")
				for _, command := range [][]string{{"config", "validate"}, {"migrate", "up"}} {
					if r := c.local(superuser, command...); r.code == 0 || !strings.Contains(r.stderr, reason) || !strings.Contains(r.stderr, ".yaml:7") {
						t.Errorf("%s: want %q at line 7, got %v", setting, reason, r)
					}
				}
			}
		})
	}
}

func TestChangingACopiedTable(t *testing.T) {
	t.Parallel()
	for _, server := range testkit.Form([]string{"postgres"}, []string{"postgres", "mysql"}) {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			const mapping = "status: {column: status}, payload: body, headers: meta"
			c := newCopiedTable(t, server, "id int primary key, status varchar(12) default 'PENDING', body text, meta text", mapping+", where: id > 2")
			c.db.exec(superuser, "insert into shop_outbox (id) values (1), (3)")
			c.configure("first", "second, from: now")
			wantText(t, c.run(superuser, "migrate", "up"), "copied 0 existing rows")
			c.db.exec(superuser, "insert into shop_outbox (id, meta) values (2, null), (4, '%s%s')", strings.Repeat("[", 200), strings.Repeat("]", 200))
			c.db.exec(superuser, "update shop_outbox set status = 'PUBLISHED' where id <> 2")

			c.mapping = mapping
			c.configure("first", "second, from: now")
			wantText(t, c.local(superuser, "doctor").stdout, "capture-mismatch")
			wantText(t, c.run(superuser, "migrate", "up"), "copied 1 existing row")
			if n := c.copyCount("aggregate_id in ('2', '4')"); n != 2 || c.copyCount("1 = 1") != 2 {
				t.Errorf("want copies of only the rows that were selected after the installation")
			}

			c.run(superuser, "migrate", "truncate", "--yes")
			if status := c.run(superuser, "status"); c.copyCount("1 = 1") != 0 || strings.Contains(status, "resync") {
				t.Errorf("want no copies and a working trigger after migrate truncate:\n%s", status)
			}

			c.schema = c.choose(", schema: other", " ")
			if c.configure("first", "second, from: earliest"); server == "postgres" {
				wantText(t, c.local(superuser, "migrate", "up").stderr, "already copies the rows")
			}
		})
	}
}
