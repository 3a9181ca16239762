package cli

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
)

// The tutorial's blocks run in order and have the results that it describes.
func TestTutorial(t *testing.T) {
	t.Parallel()
	page := doctest.Read(t, "docs/tutorial.md")
	onManualDatabases(t, func(t *testing.T, dialect, dsn string) {
		r := &tutorialReader{page: page, dialect: dialect, dsn: dsn, dir: t.TempDir()}
		if file, ok := strings.CutPrefix(dsn, "sqlite:"); ok {
			r.dir = filepath.Dir(file)
		}
		chdir(t, r.dir)
		for _, b := range page.Blocks("sh", "sql", "yaml") {
			if b.Databases == nil || slices.Contains(b.Databases, dialect) {
				r.follow(t, b)
			}
		}
		if want := []string{"delivered", "blocked", "recovered"}; !slices.Equal(r.checked, want) {
			t.Errorf("checked the blocks %q, want %q", r.checked, want)
		}
	})
}

// tutorialReader does what the tutorial asks of its reader.
type tutorialReader struct {
	page         doctest.Page
	dialect, dsn string
	dir          string
	config       string
	relay        *process
	checked      []string
}

func (r *tutorialReader) follow(t *testing.T, b doctest.Block) {
	t.Helper()
	switch b.ID {
	case "delivered":
		r.expect(t, b.ID, "PUBLISHED", "OrderPlaced")
	case "blocked":
		r.expect(t, b.ID, "PUBLISHED FAILED PENDING", "OrderPlaced")
	case "recovered":
		r.expect(t, b.ID, "PUBLISHED PUBLISHED PUBLISHED", "OrderPlaced PaymentReceived OrderShipped")
	case "restart", "cleanup":
		r.relay.signal(t, os.Interrupt)
		if code := r.relay.end(t); code != 0 {
			t.Fatalf("the relay exited with %d:\n%s", code, r.relay.said())
		}
	}
	switch b.Language {
	case "sql":
		runManualSQL(t, r.dsn, b)
	case "yaml":
		r.config += strings.Replace(b.Code, r.sourceLine(t, "postgres"), r.sourceLine(t, r.dialect), 1)
		if err := os.WriteFile(filepath.Join(r.dir, "outrider.yaml"), []byte(patient.YAML(r.config)), 0o600); err != nil {
			t.Fatal(err)
		}
	default:
		for line := range strings.Lines(b.Code) {
			r.command(t, strings.TrimSpace(line))
		}
	}
}

// sourceLine returns the line of the configuration that the tutorial gives for a database.
func (r *tutorialReader) sourceLine(t *testing.T, dialect string) string {
	t.Helper()
	line := regexp.MustCompile(dialect + ": \\{[^`\n]+").FindString(r.page.Text)
	if line == "" {
		t.Fatalf("the tutorial has no source for %s", dialect)
	}
	return line
}

func (r *tutorialReader) command(t *testing.T, line string) {
	t.Helper()
	switch args := strings.Fields(line)[1:]; {
	case line == "go install ./cmd/outrider": // the test binary is the program
	case strings.HasPrefix(line, "export OUTRIDER_DB="):
		setenv(t, "OUTRIDER_DB", r.dsn)
	case strings.HasPrefix(line, "outrider run "):
		r.relay = start(t, args...)
	case strings.HasPrefix(line, "outrider "):
		t.Logf("$ %s\n%s", line, mustRun(t, args...))
	case line == "cat events.jsonl":
		t.Log(lines(t, filepath.Join(r.dir, args[0])))
	default:
		t.Fatalf("the test cannot run %q", line)
	}
}

// expect waits for the states of all events, then checks the types of those that were delivered.
func (r *tutorialReader) expect(t *testing.T, id, states, types string) {
	t.Helper()
	r.checked = append(r.checked, id)
	testkit.Until(t, "the states "+states, func() bool {
		var list struct{ Entries []struct{ State string } }
		if err := json.Unmarshal([]byte(mustRun(t, "list", "-o", "json")), &list); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, e := range list.Entries {
			got = append(got, e.State)
		}
		return strings.Join(got, " ") == states
	})
	var got []string
	for _, line := range lines(t, filepath.Join(r.dir, "events.jsonl")) {
		var event struct{ Type string }
		if err := json.Unmarshal([]byte(line), &event); err != nil {
			t.Fatal(err)
		}
		got = append(got, event.Type)
	}
	// Delivery is at least once: a relay on a loaded machine can lose its lease.
	if strings.Join(slices.Compact(got), " ") != types {
		t.Fatalf("delivered %q, want %s", got, types)
	}
}
