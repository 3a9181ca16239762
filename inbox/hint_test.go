package inbox

import (
	"testing"

	"github.com/outrider-dev/outrider"
)

func TestMigrateHintQuotesSchema(t *testing.T) {
	t.Parallel()
	for schema, word := range map[string]string{
		"Jobs_1": "Jobs_1",
		"my app": "'my app'",
		"a$b":    "'a$b'",
		"bob's":  `'bob'\''s'`,
	} {
		got := Config{Dialect: outrider.Postgres, Schema: schema}.migrateCommand()
		if want := "outrider migrate up --set inbox --schema " + word; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
