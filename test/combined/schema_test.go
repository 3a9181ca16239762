package combined

import (
	"bytes"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/migrate"
)

// separateSchema needs quotes in SQL and in a search path.
const separateSchema = "Shop, set 1"

// TestSchemaSetting runs the scenario in a separate schema. The schema public has another outbox
// on which no role has a privilege, so any statement that reaches it fails the test.
func TestSchemaSetting(t *testing.T) {
	t.Parallel()
	for _, v := range []variant{
		{Kind: native, Archive: "table", Copies: []string{"file"}},
		{Kind: adopted, Archive: "table"},
		{Kind: logCapture, Archive: "jsonl", Copies: []string{"debezium"}},
		{Kind: triggerCapture, Archive: "jsonl"},
	} {
		v.Dialect, v.Schema = "postgres", separateSchema
		t.Run(v.Kind, func(t *testing.T) {
			t.Parallel()
			if v.Kind != triggerCapture {
				testkit.FullOnly(t, "TestSchemaSetting/trigger-capture")
			}
			runScenario(t, v)
		})
	}
}

// prepareSchema creates the other outbox, and lets the application use public.
func (db *database) prepareSchema() {
	for _, set := range []migrate.Set{migrate.Stream, migrate.Rows, migrate.Tasks, migrate.Inbox, migrate.Ops, migrate.Capture} {
		_, err := migrate.Up(db.t.Context(), db.connect(superuser), migrate.Options{Dialect: outrider.Postgres, Set: set})
		check(db.t, err)
	}
	db.exec(superuser, "grant usage, create on schema public to %s", db.user(grants.Owner))
	db.exec(superuser, "grant usage on schema public to %s", db.user(grants.App))
}

// own qualifies one of Outrider's tables.
func (v variant) own(table string) string {
	if v.Schema == "" {
		return table
	}
	return `"` + v.Schema + `".` + table
}

// addSchema adds the schema setting to a configuration.
func (v variant) addSchema(text []byte) []byte {
	if v.Schema == "" {
		return text
	}
	return bytes.Replace(text, []byte("postgres: {"), []byte(`postgres: {schema: "`+v.Schema+`", `), 1)
}
