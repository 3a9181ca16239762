package migrationtools

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func (p *project) runDrizzleKit(args ...string) string {
	p.Helper()
	return p.run("node", append([]string{"node_modules/drizzle-kit/bin.cjs"}, args...)...)
}

func (p *project) linkNodeModules() {
	p.must(os.Symlink(filepath.Join(p.tools, "node_modules"), filepath.Join(p.dir, "node_modules")))
}

// writeDrizzleSchema writes the configuration, and a model of each table.
func (p *project) writeDrizzleSchema(filter string, tables ...string) {
	dialect, models := "postgresql", `import { pgTable as table, integer } from "drizzle-orm/pg-core";`
	if p.dialect == "mysql" {
		dialect, models = "mysql", `import { mysqlTable as table, int as integer } from "drizzle-orm/mysql-core";`
	}
	for _, name := range tables {
		models += fmt.Sprintf("\nexport const %s = table(%[1]q, { id: integer() });", name)
	}
	p.write("schema.ts", models)
	p.write("drizzle.config.ts", fmt.Sprintf(`export default { dialect: %q, schema: "./schema.ts", out: "drizzle", dbCredentials: { url: %q }, %s };`,
		dialect, p.url, filter))
}

func TestDrizzle(t *testing.T) {
	t.Parallel()
	inLayouts(t, func(p *project) {
		filter := p.guideSnippet("tablesFilter")
		if p.schema != "" && p.dialect == "postgres" {
			filter = p.guideSnippet("schemaFilter")
		} else if p.schema != "" {
			filter = ""
		}
		p.linkNodeModules()
		p.migrateSQL("--format", "drizzle", "--out", "drizzle", "--to", "1")
		p.writeDrizzleSchema(filter, "orders")
		p.runDrizzleKit("generate")
		p.runDrizzleKit("migrate")
		sets := "all"
		if p.schema == "" {
			sets = "stream,ops,inbox" // as the guide says, push fails beside the task tables
		}
		p.migrateSQL("--format", "drizzle", "--out", "drizzle", "--set", sets)
		p.writeDrizzleSchema(filter, "orders", "receipts")
		p.runDrizzleKit("generate")
		p.runDrizzleKit("migrate")
		p.enqueue()

		p.writeDrizzleSchema(filter, "orders", "receipts", "pushed")
		if output := p.runDrizzleKit("push", "--force", "--verbose"); strings.Contains(output, "DROP") {
			p.Fatalf("drizzle-kit push:\n%s", output)
		}
		_, err := p.db.Exec("select count(*) from pushed")
		p.must(err)
		if sets != "all" {
			p.migrateSQL("--format", "drizzle", "--out", "drizzle", "--set", "tasks")
			p.runDrizzleKit("migrate")
		}
		p.checkDelivery()
	}, postgresSchema, mysqlSchema, mysqlShared)
}

const pgliteProgram = `import { PGlite } from "@electric-sql/pglite";
import { drizzle } from "drizzle-orm/pglite";
import { migrate } from "drizzle-orm/pglite/migrator";

const client = new PGlite();
await migrate(drizzle(client), { migrationsFolder: "drizzle" });
await client.exec("insert into outrider.outbox_events (aggregate_type, aggregate_id, event_type, payload) values ('order', '1', 'OrderPlaced', '{}')");
const { rows } = await client.query(
  "select count(distinct set_name)::int as sets, (select event_type from outrider.outbox_events), current_schema from outrider.outbox_migrations");
console.log(JSON.stringify(rows));
await client.close();
`

func TestDrizzleOnPGlite(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	p.schema = "outrider"
	p.linkNodeModules()
	p.migrateSQL("--format", "drizzle", "--out", "drizzle", "--set", "all")
	p.write("main.mjs", pgliteProgram)
	// Optimizing the WebAssembly code would take longer than the test.
	got := p.run("node", "--liftoff-only", "main.mjs")
	if want := `[{"sets":4,"event_type":"OrderPlaced","current_schema":"public"}]`; !strings.Contains(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}
