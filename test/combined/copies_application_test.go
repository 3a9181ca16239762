package combined

import (
	"database/sql"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
)

const bothVersions = "receive both versions"

// TestCopiesOfRowsThatTheirTransactionUpdates writes as JPA does, in two overlapping transactions that must not block each other.
func TestCopiesOfRowsThatTheirTransactionUpdates(t *testing.T) {
	t.Parallel()
	// Without a creation time, each update also changes the event ID.
	for _, name := range append(testkit.Variants(t, "postgres", "mysql"), "postgres/untimed", "mysql/untimed") {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server, untimed := strings.CutSuffix(name, "/untimed")
			c := newOrders(t, server)
			if untimed {
				c.mapping = strings.Replace(c.mapping, "created_at: created_at", "ignore_columns: [created_at]", 1)
			}
			c.configure("first", "second")
			c.installWithRoles()
			if out := c.local(grants.Owner, "migrate", "up").stderr; strings.Contains(out, "warning") {
				t.Errorf("a repeated migration warns:\n%s", out)
			}
			if out := c.local(grants.Relay, "migrate", "up", "--create-only").stderr; strings.Contains(out, bothVersions) {
				t.Errorf("the relay's privileges are taken for the trigger's:\n%s", out)
			}
			c.db.exec(superuser, "grant select, update on shop_outbox to %s", c.db.user(grants.App))
			exec := func(tx *sql.Tx, format string, args ...any) {
				t.Helper()
				_, err := tx.ExecContext(t.Context(), fmt.Sprintf(format, args...))
				check(t, err)
			}
			const update = `update shop_outbox set event_key = 'key', payload = '{"version": "%s"}' where id = %d`
			var open []*sql.Tx
			for id := 1; id <= 2; id++ {
				tx, err := c.db.connect(grants.App).BeginTx(t.Context(), nil)
				check(t, err)
				exec(tx, insertOrder, id, "draft")
				exec(tx, update, "second", id)
				exec(tx, update, "final", id)
				open = append(open, tx)
			}
			for _, tx := range open {
				check(t, tx.Commit())
			}
			if n := c.copyCount("1 = 1"); n != 2 {
				t.Fatalf("two rows have %d copies", n)
			}
			kill := c.start(grants.Relay)
			first, second := c.awaitIDs("first", 2), c.awaitIDs("second", 2)
			for i := range first {
				if wantText(t, second[i].line, "final"); first[i].line != second[i].line {
					t.Errorf("first has received %s, but second %s", first[i].line, second[i].line)
				}
			}
			kill()

			// A relay may have read a committed copy, even if the same session updates the row.
			session, err := c.db.connect(grants.App).Conn(t.Context())
			check(t, err)
			defer session.Close()
			for _, statement := range []string{fmt.Sprintf(insertOrder, 3, "key"), fmt.Sprintf(update, "later", 3)} {
				tx, err := session.BeginTx(t.Context(), nil)
				check(t, err)
				exec(tx, "%s", statement)
				check(t, tx.Commit())
			}
			if n := c.copyCount("aggregate_id = '3'"); n != 2 {
				t.Errorf("a row that a later transaction has updated has %d copies, want 2", n)
			}
		})
	}
}

func TestMigrationReportsTheTriggersSideEffects(t *testing.T) {
	t.Parallel()
	for server, warning := range map[string]string{"postgres": "lastval()", "mysql": bothVersions, "mariadb": bothVersions} {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			c := newOrders(t, server)
			c.configure("first", "second")
			role := superuser
			if server == "mysql" {
				role = grants.Owner
				c.installWithRoles()
				c.db.exec(superuser, "revoke select on performance_schema.events_transactions_current from %s", c.db.user(role))
			}
			r := c.local(role, "migrate", "up")
			r.want(t, 0)
			wantText(t, r.stderr, warning)
			c.db.exec(superuser, insertOrder, "one", "a")
			c.db.exec(superuser, "update shop_outbox set event_key = 'b'")
			if n := c.copyCount("1 = 1"); n != 2 {
				t.Errorf("an updated row has %d copies, want 2", n)
			}
		})
	}
}

// The comments fill the memory from which MariaDB reads the default of a column of the old row.
func TestUpdateDoesNotCrashMariaDB(t *testing.T) {
	t.Parallel()
	c := newOrders(t, "mariadb")
	c.db.exec(superuser, "alter table shop_outbox modify payload text comment '%[1]s', comment '%[1]s%[1]s'", strings.Repeat("x", 1000))
	c.configure("first", "second")
	c.run(superuser, "migrate", "up")
	c.db.exec(superuser, insertOrder, "one", "a")
	for width := range 20 {
		c.db.exec(superuser, "alter table shop_outbox add column extra%d varchar(10)", width)
		c.db.exec(superuser, "update shop_outbox set event_key = 'key %d'", width)
	}
	if n := c.copyCount("1 = 1"); n != 21 {
		t.Errorf("a row with 20 updates has %d copies, want 21", n)
	}
}

func TestAdministratorGrantsAfterTheOwnersMigration(t *testing.T) {
	t.Parallel()
	c := newOrders(t, "mysql")
	c.configure("first", "second")
	c.db.createUsers()
	c.db.exec(superuser, "grant super on *.* to %s", c.db.user(grants.Owner))
	c.grant(grants.Owner)
	command := []string{"migrate", "up", "--grant", c.db.user(grants.Relay)}
	wantText(t, c.local(grants.Owner, command...).stderr, "the tables are migrated", "as an administrator")
	c.run(superuser, command...)
	c.db.exec(superuser, insertOrder, "one", "a")
	c.start(grants.Relay)
	c.awaitIDs("second", 1)
}

func TestCapturingAnAdoptedTableWarns(t *testing.T) {
	t.Parallel()
	for _, server := range testkit.Variants(t, "postgres", "mysql") {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			c := newOrders(t, server)
			c.configure("first, from: earliest")
			c.run(superuser, "migrate", "up")
			c.db.exec(superuser, insertOrder, "one", "a")
			kill := c.start(superuser)
			c.awaitIDs("first", 1)
			kill()
			c.mapping, c.source = "aggregate_id: aggregate_id, payload: payload", "capture: trigger"
			c.configure("first")
			wantText(t, c.local(superuser, "migrate", "up").stderr, "was adopted for destination first")
		})
	}
}

// TestAdviceAfterARenamedColumn follows the advice for rows that only the first destination has received.
func TestAdviceAfterARenamedColumn(t *testing.T) {
	t.Parallel()
	for _, server := range copyServers(t) {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			c := newOrders(t, server)
			c.db.exec(superuser, insertOrder, "old", "a")
			c.db.exec(superuser, "update shop_outbox set status = 'PUBLISHED'")
			c.configure("first", "second, from: now")
			c.run(superuser, "migrate", "up")
			c.db.exec(superuser, "alter table shop_outbox rename column payload to body")
			for i, key := range []string{"a", "a", "b", "deleted"} {
				c.db.exec(superuser, strings.Replace(insertOrder, "payload", "body", 1), i, key)
			}
			c.db.exec(superuser, "delete from shop_outbox where event_key = 'deleted'")
			c.mapping = strings.Replace(orderMapping, "payload: payload", "payload: body", 1)
			c.configure("first", "second")
			wantText(t, c.local(superuser, "capture", "resync", "--failed").stderr, "migrate up")
			c.run(superuser, "migrate", "up")
			c.db.exec(superuser, strings.Replace(insertOrder, "payload", "body", 1), "later", "a")
			c.start(superuser)
			first := c.awaitIDs("first", 4)
			c.awaitFailedCopies(3)
			wantText(t, c.run(superuser, "failures"), "outrider capture resync --failed")
			wantText(t, c.run(superuser, "capture", "resync", "--failed"), "would copy 3 rows", "1 copy cannot be repaired", "--failed --yes")
			if broken := c.copyCount("position('capture-error' in concat(headers)) > 0"); broken != 4 {
				t.Errorf("after the preview, %d copies are broken, want 4", broken)
			}
			wantText(t, c.run(superuser, "capture", "resync", "--failed", "--yes", "--reason", "test"), "copied 3 rows again; retried 2 FAILED")
			byKey := func(messages []logged) map[string]string {
				lines := map[string]string{}
				for _, m := range messages {
					lines[m.Key] += strings.Replace(m.line, `"redelivery":true,`, "", 1)
				}
				return lines
			}
			if second := c.awaitIDs("second", 4); !maps.Equal(byKey(first), byKey(second)) || c.copyCount("1 = 1") != 5 {
				t.Errorf("first has received %v, but second %v, from %d copies", byKey(first), byKey(second), c.copyCount("1 = 1"))
			}
		})
	}
}

// TestRestoredTableWritesNoCopies gives a table in another database the trigger, as restoring a dump does.
func TestRestoredTableWritesNoCopies(t *testing.T) {
	t.Parallel()
	for _, server := range testkit.Variants(t, "mysql", "mariadb") {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			c, restored := newOrders(t, server), newOrders(t, server)
			c.configure("first", "second")
			c.run(superuser, "migrate", "up")
			var body string
			check(t, c.db.connect(superuser).QueryRow(`select action_statement from information_schema.triggers
				where trigger_schema = database() and event_manipulation = 'INSERT'`).Scan(&body))
			restored.db.exec(superuser, "create trigger restored after insert on shop_outbox for each row %s", body)
			restored.db.exec(superuser, insertOrder, "staging", "a")
			restored.db.exec(superuser, strings.Replace(insertOrder, "shop_outbox", c.db.name()+".shop_outbox", 1), "production", "a")
			if all, production := c.copyCount("1 = 1"), c.copyCount("aggregate_id = 'production'"); all != 1 || production != 1 {
				t.Errorf("%d copies, %d of them from the original table, want only that one", all, production)
			}
		})
	}
}
