package cli

import (
	"context"
	"database/sql"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// adoptedOrders creates a table with two FAILED rows and a deletion. It returns the database's
// path and a configuration whose mapping ends with more.
func adoptedOrders(t *testing.T, more string) (path, file string) {
	t.Helper()
	dir := t.TempDir()
	path, file = filepath.Join(dir, "shop.db"), filepath.Join(dir, "outrider.yaml")
	db, err := sql.Open("sqlite", path)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	_, err = db.Exec(`create table orders (id integer primary key autoincrement, event_type text, payload text, status text, published_at text);
		insert into orders (event_type, payload, status) values ('Paid', '{}', 'FAILED'), ('Paid', '{}', 'FAILED'), ('Deleted', null, 'PENDING')`)
	if err == nil {
		err = os.WriteFile(file, []byte(`sources:
  - name: shop
    sqlite: {path: `+strconv.Quote(path)+`}
    table: {name: orders, type: event_type, published_at: published_at, status: {failed: FAILED}`+more+`}
listen: "off"
destinations:
  - {name: main, log: {}}
`), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	mustRun(t, "migrate", "up", "-c", file)
	if _, err := db.Exec(`insert into outbox_row_sources (source, destination, number) values ('orders', 'main', 1)`); err != nil {
		t.Fatal(err)
	}
	return path, file
}

// callOutput returns both output streams of a command, whatever its exit code.
func callOutput(t *testing.T, args ...string) string {
	t.Helper()
	var out strings.Builder
	runCommand(t.Context(), t, args, strings.NewReader(""), &out, &out)
	return out.String()
}

func TestDiscardSaysWhatItWrites(t *testing.T) {
	t.Parallel()
	_, file := adoptedOrders(t, ", payload: payload")
	mustRun(t, "migrate", "up", "--set", "ops", "-c", file)
	for _, args := range [][]string{
		{"skip", "--all", "--destination", "main"},
		{"discard", "--where", "type:Paid", "--dry-run"},
		{"skip", "1"},
	} {
		said := callOutput(t, append(args, "--as-published", "-c", file)...)
		if !strings.Contains(said, "sets status to PUBLISHED and published_at to the current time") || !strings.Contains(said, "status.discarded") {
			t.Errorf("%v printed:\n%s", args, said)
		}
	}
}

func TestAdoptPointsOutDiscardsAndDeletions(t *testing.T) {
	t.Parallel()
	path, _ := adoptedOrders(t, ", payload: payload")
	said := mustRun(t, "adopt", "--db", "sqlite:"+path, "--table", "orders")
	for _, want := range []string{"discarded: DISCARDED", "are these rows deletions?", `"type:Deleted"`} {
		if !strings.Contains(said, want) {
			t.Errorf("adopt does not mention %s:\n%s", want, said)
		}
	}
}

func TestEmptyMessagesNeedASetting(t *testing.T) {
	t.Parallel()
	_, file := adoptedOrders(t, "")
	if said := callOutput(t, "config", "validate", "-c", file); !strings.Contains(said, "no_payload: true") {
		t.Fatalf("config validate printed:\n%s", said)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var log strings.Builder
	if code := runCommand(ctx, t, []string{"run", "-c", file}, strings.NewReader(""), io.Discard, &log); code == 0 || !strings.Contains(log.String(), "`payload: payload`") {
		t.Errorf("run ended with %d:\n%s", code, &log)
	}
	if said := callOutput(t, "doctor", "-c", file); !strings.Contains(said, "config-invalid") {
		t.Errorf("doctor printed:\n%s", said)
	}
	_, file = adoptedOrders(t, ", no_payload: true")
	if said := callOutput(t, "config", "validate", "-c", file); !strings.Contains(said, "is valid") || strings.Contains(said, "no_payload: true") {
		t.Errorf("with no_payload, config validate printed:\n%s", said)
	}
}
