package combined

import (
	"cmp"
	"database/sql"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// copiedTable is the adopted table shop_outbox with destinations that write to files.
type copiedTable struct {
	*deployment
	// source has further keys of the source, schema those of its database block, and top those of the file.
	mapping, source, schema, top string
}

// copyServers returns a server for each dialect of the trigger, and all servers in the full form.
func copyServers(t *testing.T) []string {
	t.Helper()
	return append(testkit.Variants(t, "mysql", "mariadb"), "postgres")
}

// newCopiedTable creates the table. Its configuration files use the superuser until the test creates users.
func newCopiedTable(t *testing.T, server, columns, mapping string) *copiedTable {
	t.Helper()
	open := map[string]func(testing.TB) string{"postgres": testdb.Postgres, "mysql": testdb.MySQL, "mariadb": testdb.MariaDB}[server]
	address, err := url.Parse(open(t))
	check(t, err)
	db := &database{t: t, variant: variant{Kind: adopted, Dialect: strings.Replace(server, "mariadb", "mysql", 1)}, url: address, connections: map[grants.Role]*sql.DB{}}
	db.applyDelay()
	db.exec(superuser, "create table shop_outbox (%s)", columns)
	c := &copiedTable{deployment: &deployment{t: t, dir: t.TempDir(), db: db}, mapping: mapping}
	if db.Dialect == "mysql" {
		t.Cleanup(func() { db.exec(superuser, "drop database if exists %s", c.copyDatabase()) })
	}
	return c
}

// copyDatabase returns the name of the MySQL database for copies, which is shortened if necessary.
func (c *copiedTable) copyDatabase() string {
	var digest string
	full := c.db.name() + "_shop_outbox"
	if len(full) > 47 {
		check(c.t, c.db.connect(superuser).QueryRow("select concat('_', left(sha2(?, 256), 8))", full).Scan(&digest))
	}
	return fmt.Sprintf("%.47s%s_copies", full, digest)
}

// configure writes a file for each role. A destination is a name, optionally followed by a comma and further keys.
func (c *copiedTable) configure(destinations ...string) {
	for _, role := range append(roles, superuser) {
		text := fmt.Sprintf("listen: \"off\"\nrelay: {grace: 2s}\n%s\nsources:\n  - name: shop\n    %s: {dsn: %q%s}\n    table: {name: shop_outbox, %s}\n    %s\ndestinations:\n",
			c.top, c.db.Dialect, c.db.dsn(role), c.schema, c.mapping, c.source)
		for _, d := range destinations {
			name, _, _ := strings.Cut(d, ",")
			if !strings.Contains(d, "http:") {
				d += ", log: {file: " + name + ".jsonl}"
			}
			text += "  - {name: " + d + "}\n"
		}
		c.writeFile(string(role)+".yaml", patient.YAML(text))
	}
}

// start runs a relay process, and returns a function that kills it.
func (c *copiedTable) start(role grants.Role) (kill func()) {
	log, err := os.OpenFile(c.path("relay.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	check(c.t, err)
	defer log.Close()
	relay := c.command("run", "--watch", "-c", string(role)+".yaml")
	relay.Stdout, relay.Stderr = log, log
	check(c.t, relay.Start())
	kill = func() {
		if relay.ProcessState == nil {
			_ = relay.Process.Kill() // the end of the test may have killed it
			_ = relay.Wait()         // reports the signal
		}
	}
	c.t.Cleanup(func() {
		if kill(); c.t.Failed() {
			c.t.Logf("relay:\n%s", c.relayLog())
		}
	})
	return kill
}

// logged is a line that a log destination has written.
type logged struct {
	line        string
	ID          string
	Key         string
	AggregateID string `json:"aggregate_id"`
	Headers     map[string]string
	Payload     json.RawMessage
}

func (c *copiedTable) received(destination string) (messages []logged) {
	text, err := os.ReadFile(c.path(destination + ".jsonl"))
	if !os.IsNotExist(err) {
		check(c.t, err)
	}
	for line := range strings.Lines(string(text)) {
		m := logged{line: line}
		if json.Unmarshal([]byte(line), &m) == nil { // a kill can truncate a line
			messages = append(messages, m)
		}
	}
	return messages
}

// awaitIDs waits until a destination has received at least n different events.
func (c *copiedTable) awaitIDs(destination string, n int) (messages []logged) {
	c.t.Helper()
	testkit.Eventually(c.t, func() error {
		messages = c.received(destination)
		if got := len(countIDs(messages)); got < n {
			return fmt.Errorf("%s has received %d of %d events", destination, got, n)
		}
		return nil
	})
	return messages
}

// awaitPublished waits until the relay has recorded n deliveries, which is later than their arrival.
func (c *copiedTable) awaitPublished(destination string, n int) {
	c.t.Helper()
	testkit.Eventually(c.t, func() error {
		listed := decode[eventList](c.t, c.run(superuser, "list", "--destination", destination, "-o", "json")).Entries
		published := 0
		for _, a := range listed {
			if a.State == "PUBLISHED" {
				published++
			}
		}
		if published != n {
			return fmt.Errorf("want %d PUBLISHED events for %s, got %+v", n, destination, listed)
		}
		return nil
	})
}

func countIDs(messages []logged) map[string]int {
	counts := map[string]int{}
	for _, m := range messages {
		counts[m.ID]++
	}
	return counts
}

func (c *copiedTable) choose(postgres, mysql string) string {
	if c.db.Dialect == "postgres" {
		return postgres
	}
	return cmp.Or(mysql, postgres)
}

// copyCount returns the number of copies that meet a condition.
func (c *copiedTable) copyCount(where string) (n int) {
	c.t.Helper()
	schema := "outrider_shop_outbox_copies"
	if c.db.Dialect == "mysql" {
		schema = c.copyDatabase()
	}
	check(c.t, c.db.connect(superuser).QueryRow("select count(*) from "+schema+".outbox_events where "+where).Scan(&n))
	return n
}

func wantText(t *testing.T, output string, wanted ...string) {
	t.Helper()
	for _, text := range wanted {
		if !strings.Contains(output, text) {
			t.Errorf("want %q in:\n%s", text, output)
		}
	}
}
