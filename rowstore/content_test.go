package rowstore_test

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/store"
)

func TestContentIsSentInsteadOfItsRepresentation(t *testing.T) {
	large := `{"kg":"` + strings.Repeat("2", 20_000) + `"}` // too large to be read with its row
	for _, c := range []struct {
		open                    func(testing.TB) *database
		setup, typ, value, mode string
	}{
		{onPostgres, ``, `oid`, `lo_from_bytea(0, 'X')`, ""},
		{onPostgres, `create domain lo as oid; create domain text_ref as lo;`, `text_ref`, `lo_from_bytea(0, 'X')`, ""},
		{onPostgres, ``, `text`, `lo_from_bytea(0, 'X')`, "read"},
		{onPostgres, ``, `varchar`, `'X'`, "read"},
		{onPostgres, ``, `bigint`, `lo_from_bytea(0, 'X')`, "read"},
		{onPostgres, `create domain body as bytea;`, `body`, `'X'`, ""},
		{onSQLite, ``, `jsonb`, `jsonb('X')`, ""},
	} {
		t.Run(c.typ, func(t *testing.T) {
			t.Parallel()
			db := c.open(t)
			value := func(content string) string { return strings.Replace(c.value, "X", content, 1) }
			db.exec(t, c.setup+strings.Replace(refundsDDL, `payload text`, `payload `+c.typ+`, headers `+c.typ, 1))
			db.exec(t, `insert into refunds (id, k, status, payload, headers) values (1, 'a', 'PENDING', `+value(`{"kg":2}`)+`, `+value(`{"h":"v"}`)+`),
				(2, 'a', 'PENDING', null, null), (3, 'a', 'PENDING', `+value(large)+`, null)`)
			table := refunds()
			table.LargeObjects = c.mode
			if c.typ != "bigint" {
				table.Headers = "headers"
			}
			sk := memsink.New(memsink.Config{})
			relays(t, db.open(t, table), sk, func(c *relay.Config) { c.MaxRecords, c.MaxBytes = 1000, 1<<20 })
			db.until(t, "all are sent", `select count(*) = 3 from refunds where status = 'SENT'`)
			if got := payloads(sk); got != `{"kg":2}  `+large {
				t.Errorf("sent %.60q", got)
			}
			if got := sk.Messages()[0].Headers; table.Headers != "" && got["h"] != "v" {
				t.Errorf("headers %v", got)
			}
		})
	}
}

func TestUnresolvedLargeObjectIsNotDelivered(t *testing.T) {
	for name, c := range map[string]struct{ mode, payload, headers string }{
		"ambiguous payload": {"", `lo_from_bytea(0, 'x')`, `null`},
		"ambiguous headers": {"", `'{}'`, `lo_from_bytea(0, '{}')`},
		"missing":           {"read", `'4000000000'`, `null`},
	} {
		table := refunds()
		table.LargeObjects, table.Headers, table.Error = c.mode, "headers", "error"
		ddl := refundsDDL + `; alter table refunds add headers text, add error text`
		insert := `insert into refunds (id, k, status, payload, headers) values (1, 'a', 'PENDING', ` + c.payload + `, ` + c.headers + `), (2, 'b', 'PENDING', '9999999999', null)`
		check := func(t *testing.T, db *database) {
			s := db.open(t, table)
			if err := s.(store.Maintainer).Maintain(t.Context()); err != nil {
				t.Fatal(err)
			}
			page, err := s.(store.Inspector).List(t.Context(), store.ListParams{State: store.Failed})
			if e := page.Entries; err != nil || len(e) != 1 || e[0].Row != "1" || !strings.Contains(e[0].Message, "large object") {
				t.Errorf("failed rows: %+v, %v", e, err)
			}
		}
		t.Run(name+"/event", func(t *testing.T) {
			db, sk := onPostgres(t), memsink.New(memsink.Config{})
			db.exec(t, ddl)
			relays(t, db.open(t, table), sk)
			db.exec(t, insert+`, (3, 'a', 'PENDING', 'blocked', null)`)
			db.until(t, "the other key is sent", `select status = 'SENT' from refunds where id = 2`)
			if got := payloads(sk); got != "9999999999" {
				t.Errorf("sent %s", got)
			}
			check(t, db)
		})
		t.Run(name+"/task", func(t *testing.T) {
			db := onPostgres(t)
			db.exec(t, ddl+`;`+insert)
			if got := takeAll(t, db.tasks(t, table, 0)); got != "2" {
				t.Errorf("claimed %s", got)
			}
			check(t, db)
		})
	}
}

func TestNumericPayloadIsData(t *testing.T) {
	for mode, number := range map[string]string{"auto": "70001", "none": "70000"} {
		db := onPostgres(t)
		db.exec(t, refundsDDL+`; select lo_from_bytea(70000, 'x'); insert into refunds (id, status, payload) values (1, 'PENDING', `+number+`)`)
		table := refunds()
		table.LargeObjects = mode
		if x := take(t, db.tasks(t, table, 0)); x == nil || string(x.Payload) != number {
			t.Errorf("%s: claimed %+v", mode, x)
		}
	}
}
