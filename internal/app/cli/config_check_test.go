package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func writeCheckedConfig(t *testing.T, sourceKeys, destinations string) (file, database string) {
	t.Helper()
	dir := t.TempDir()
	file, database = filepath.Join(dir, "outrider.yaml"), filepath.Join(dir, "shop.db")
	text := fmt.Sprintf("listen: off\nsources:\n- {name: shop, sqlite: {path: %q}, %s}\ndestinations:\n%s", database, sourceKeys, destinations)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file, database
}

func TestCommandsRefuseTheSameConfiguration(t *testing.T) {
	t.Parallel()
	file, database := writeCheckedConfig(t, "table: {name: outbox}", "- {name: orders, log: {}}\n- {name: audit, log: {}}")
	for _, command := range []string{"config validate", "doctor", "migrate up", "run"} {
		code, stdout, stderr := runWithInput(t, "", append(strings.Fields(command), "-c", file)...)
		if output := stdout + stderr; code != exitFailed || !strings.Contains(output, "outrider.yaml:6: destinations[1].name") {
			t.Errorf("%s: exit code %d\n%s", command, code, output)
		}
	}
	if _, err := os.Stat(database); err == nil {
		t.Error("the database was created")
	}
}

func TestValidateSaysWhatRetentionDoesOutsideWhere(t *testing.T) {
	t.Parallel()
	for key, effect := range map[string]string{
		"":                        "are kept, and cleanup fails if some have expired",
		", outside_where: keep":   "the rows that table.where excludes are kept\n",
		", outside_where: delete": "this includes the finished rows that table.where excludes",
	} {
		file, _ := writeCheckedConfig(t, `table: {name: outbox, payload: body, published_at: sent_at, where: "channel = 'KAFKA'"`+key+`}, retention: {published: 7d}`, "- {name: orders, log: {}}")
		if _, stdout, stderr := runWithInput(t, "", "config", "validate", "-c", file); !strings.Contains(stdout, effect) {
			t.Errorf("got %s%s\nwant %s", stdout, stderr, effect)
		}
	}
}

func TestCommandsWarnAboutShortRetention(t *testing.T) {
	t.Parallel()
	file, _ := writeCheckedConfig(t, "retention: {published: 6m, discarded: 30d}", "- {name: orders, log: {}}")
	const warning = "outrider.yaml:3: sources[0].retention.published: published events are deleted after 6 minutes"
	for _, test := range [][2]string{
		{"config validate", warning}, {"config validate", "shop (sqlite): discarded events are deleted after 30 days, without an archive"},
		{"migrate up", warning}, {"doctor", warning}, {"doctor --ignore relay-absent", "retention-short"},
	} {
		_, stdout, stderr := runWithInput(t, "", append(strings.Fields(test[0]), "-c", file)...)
		if output := strings.Join(strings.Fields(stdout+stderr), " "); !strings.Contains(output, test[1]) {
			t.Errorf("%s: got %s\nwant %s", test[0], output, test[1])
		}
	}
}
