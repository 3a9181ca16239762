package daemon

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestEventOverTheWorkLimitDoesNotStopOthers(t *testing.T) {
	t.Parallel()
	schemas := t.TempDir()
	const ambiguous = `{"oneOf": [{"required": ["a"], "properties": {"child": {"$ref": "#"}}}, {"required": ["b"], "properties": {"child": {"$ref": "#"}}}]}`
	if err := os.Mkdir(filepath.Join(schemas, "Tree"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(schemas, "Tree", "1.json"), []byte(ambiguous), 0o600); err != nil {
		t.Fatal(err)
	}
	d := startMonitored(t, fmt.Sprintf(`
listen: off
sources: [{name: s, sqlite: {path: DIR/outbox.db}, schemas: {dir: %q, default_version: 1}}]
destinations:
- {name: strict, log: {file: DIR/strict}, from: earliest, validate: enforce}
- {name: lenient, log: {file: DIR/lenient}, from: earliest, validate: warn}`, schemas))
	outbox, err := outrider.New(outrider.Config{Dialect: outrider.SQLite})
	d.check(err)
	send := func(key string, depth int) {
		payload := strings.Repeat(`{"b":1,"child":`, depth) + `{"b":1}` + strings.Repeat("}", depth)
		d.check(outbox.Add(t.Context(), outrider.WithoutTransaction(d.db), outrider.Event{AggregateType: "tree", AggregateID: key, Type: "Tree", Payload: []byte(payload)}))
	}
	received := func(key string) func() bool {
		return func() bool {
			return strings.Contains(d.file("strict"), key) && strings.Contains(d.file("lenient"), key)
		}
	}
	send("first-key", 1)
	testkit.Until(t, "the schema is loaded", received("first-key"))
	send("deep-key", 60)
	send("later-key", 1)
	testkit.Until(t, "the later event is delivered", received("later-key"))
	if strings.Contains(d.file("strict"), "deep-key") || !strings.Contains(d.file("lenient"), "deep-key") {
		t.Errorf("only warn must deliver the event\nenforce: %s\nwarn: %s", d.file("strict"), d.file("lenient"))
	}
	testkit.Until(t, "both destinations log the event", func() bool {
		return strings.Contains(d.file("warnings"), "exceeds the work limit") && strings.Contains(d.file("warnings"), "event marked FAILED")
	})
}
