package migrationtools

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func (p *project) runJava(tool string) {
	p.Helper()
	classpath, err := os.ReadFile(filepath.Join(p.tools, "classpath"))
	p.must(err)
	jdbc := *p.url
	jdbc.Scheme, jdbc.User = strings.Replace(p.dialect, "postgres", "postgresql", 1), nil
	query := jdbc.Query()
	query.Set("user", p.url.User.Username())
	if password, ok := p.url.User.Password(); ok {
		query.Set("password", password)
	}
	jdbc.RawQuery = query.Encode()
	p.run("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dliquibase.analytics.enabled=false",
		"-cp", p.tools+":"+string(classpath), "Migrate", tool, "jdbc:"+jdbc.String())
}

func TestFlyway(t *testing.T) {
	t.Parallel()
	inLayouts(t, func(p *project) {
		p.write("migrations/V1__orders.sql", "create table orders (id int);")
		p.migrateSQL("--format", "flyway", "--out", "migrations", "--to", "1")
		p.runJava("flyway")
		p.migrateSQL("--format", "flyway", "--out", "migrations", "--set", "all")
		p.write("migrations/R__receipts.sql", "create table receipts (id int);") // sorts after ours
		p.runJava("flyway")
		p.enqueue()
		p.checkDelivery()
	}, postgresSchema, mysqlShared, mariadbSchema)
}

func TestFlywayVersioned(t *testing.T) {
	t.Parallel()
	inLayouts(t, func(p *project) {
		p.write("migrations/V1__orders.sql", "create table orders (id int);")
		p.migrateSQL("--format", "flyway", "--out", "migrations", "--set", "all", "--after", "1")
		p.write("migrations/V2__receipts.sql", "create table receipts as select id from outbox_events;")
		p.runJava("flyway")
		p.enqueue()
		p.checkDelivery()
	}, postgresShared)
}

func TestLiquibase(t *testing.T) {
	t.Parallel()
	inLayouts(t, func(p *project) {
		changelog := p.guideSnippet("includeAll")
		p.write("changelog.yaml", changelog)
		p.migrateSQL("--format", "liquibase", "--out", "outrider", "--to", "1")
		p.runJava("liquibase")
		p.migrateSQL("--format", "liquibase", "--out", "outrider", "--set", "all")
		p.write("changelog.yaml", changelog+`  - changeSet:
      id: tables
      author: shop
      changes: [sql: {sql: "create table orders (id int); create table receipts (id int)"}]
`)
		p.runJava("liquibase")
		p.enqueue()
		p.checkDelivery()
	}, postgresSchema, mysqlSchema)
}
