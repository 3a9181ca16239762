package embedded

import (
	"bufio"
	"database/sql"
	"encoding/json"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
)

// runUntil runs a child until a line contains text, and returns its output.
func runUntil(t *testing.T, s Settings, text string) (output string) {
	t.Helper()
	input, parent := io.Pipe()
	answers, out := io.Pipe()
	defer time.AfterFunc(testkit.Patience, func() { parent.Close() }).Stop()
	go func() {
		defer out.Close()
		Run(t.Context(), input, out, "v1")
	}()
	if err := json.NewEncoder(parent).Encode(s); err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(answers); lines.Scan(); {
		output += lines.Text() + "\n"
		if strings.Contains(lines.Text(), text) {
			parent.Close()
		}
	}
	if !strings.Contains(output, text) {
		t.Fatalf("the output lacks %q:\n%s", text, output)
	}
	return output
}

func TestInboxRetentionIsEnoughWork(t *testing.T) {
	t.Parallel()
	s := Settings{Mode: modeRun, DSN: testdb.Postgres(t),
		Properties: map[string]string{"retention.inbox": "30d", "retention.published": "1d", "retention.every": "1s"}}
	output := runUntil(t, s, "ready 0")
	if !strings.Contains(output, "warn the inbox is not cleaned") || !strings.Contains(output, "outrider.migrations.sets=inbox,ops") {
		t.Errorf("without tables: %s", output)
	}

	s.CreateTables = true
	output = runUntil(t, s, "ready ")
	if !strings.Contains(output, "periods for events do not apply") || strings.Contains(output, "set=stream") || strings.Contains(output, "warn ") {
		t.Errorf("with tables: %s", output)
	}
	db, err := sql.Open("pgx", s.DSN)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.Exec(`insert into inbox_events (consumer, event_id, handled_at) values ('a', 'old', '2020-01-01'), ('a', 'new', now())`); err != nil {
		t.Fatal(err)
	}
	runUntil(t, s, "deleted=1 ")

	if _, err := migrate.Up(t.Context(), db, migrate.Options{Dialect: outrider.Postgres}); err != nil {
		t.Fatal(err)
	}
	if _, err := db.Exec(`insert into outbox_events (aggregate_type, aggregate_id, event_type) values ('a', '1', 'A')`); err != nil {
		t.Fatal(err)
	}
	runUntil(t, s, `warn msg="outbox_events has events, but no destination`)

	s.Mode = modeTest
	runUntil(t, s, "so it delivers nothing")
}
