//go:build linux

package debezium

import (
	"fmt"
	"math/rand/v2"
	"net/url"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/capture/capturetest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// The server is shared, so the connector takes no locks and ignores the definitions in other databases.
const mysqlSettings = `
connector.class=io.debezium.connector.mysql.MySqlConnector
database.ssl.mode=preferred
database.connectionTimeZone=UTC
include.schema.changes=false
snapshot.locking.mode=none
schema.history.internal=io.debezium.relational.history.MemorySchemaHistory
schema.history.internal.store.only.captured.databases.ddl=true
schema.history.internal.skip.unparseable.ddl=true
`

// knownDifferences removes two documented differences. Debezium's snapshot omits the trailing zeros of a
// timestamp, and its envelope's schema keeps the name from the first event.
var knownDifferences = strings.NewReplacer(":00.12Z", ":00.120Z", ".outbox.customer.Value", ".outbox.Order.Value")

func (s scenario) isMySQL() bool { return s.table == "mysql" }

// mysqlRecords is like records. The first row exists before the sender starts. The writer's time zone is not UTC.
func (s scenario) mysqlRecords(t *testing.T, dsn string, startSender func(*pipeline)) []string {
	t.Helper()
	address, err := url.Parse(dsn)
	check(t, err)
	database := strings.TrimPrefix(address.Path, "/")
	p := newConsumer(t, baseSettings+mysqlSettings+s.properties)
	p.mysql, p.dsn = true, dsn
	p.settings["database.port"], p.settings["database.user"] = address.Port(), address.User.Username()
	p.settings["database.password"], _ = address.User.Password()
	p.settings["database.server.id"] = fmt.Sprint(1000 + rand.N(1<<30))
	p.settings["database.include.list"], p.settings["table.include.list"] = database, database+".outbox"
	delete(p.settings, "database.sslmode")
	delete(p.settings, "database.dbname")
	p.DB = capturetest.Open(t, "mysql", testdb.WithParams(testdb.MySQLDriverDSN(t, dsn), "multiStatements=true", "time_zone=%27%2B09%3A00%27"))
	p.Run(readTestdata(t, "mysql.sql"), `create table outbox like samples`, `insert into outbox select * from samples where n = 1`)
	startSender(p)
	records := p.collect("1")
	p.Run(`begin; insert into outbox select * from samples where n > 1; update outbox set n = -n; delete from outbox; commit`)
	records = append(records, p.collect(p.Text(`select count(*) - 1 from samples`))...)
	for i := range records {
		records[i] = strings.ReplaceAll(records[i], database, "DATABASE")
	}
	return records
}

// MariaDB stores JSON as text, so only the headers and keys equal those that Debezium sent for MySQL.
func TestMariaDB(t *testing.T) {
	t.Parallel()
	s := scenario{table: "mysql", properties: stringConverters + "connector.class=io.debezium.connector.mariadb.MariaDbConnector\ndecimal.handling.mode=string" +
		placement + placed("header", mysqlColumns)}
	got := s.mysqlRecords(t, testdb.MariaDB(t), func(p *pipeline) { p.startRelay() })
	want := strings.Split(strings.ReplaceAll(strings.TrimSpace(readTestdata(t, "mysql-string.txt")), "`mysql`", "`mariadb`"), "\n\n")
	for _, records := range [][]string{got, want} {
		for i := range records {
			records[i], _, _ = strings.Cut(records[i], "\nvalue ")
		}
	}
	s.compare(t, got, want)
}
