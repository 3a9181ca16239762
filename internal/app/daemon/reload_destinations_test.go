package daemon

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/migrate"
)

func TestReloadThatRenamesADestinationRepeatsNothing(t *testing.T) {
	t.Parallel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	path, output := filepath.Join(t.TempDir(), "shop.db"), filepath.Join(t.TempDir(), "mail.jsonl")
	db, err := sql.Open("sqlite", path+"?_txlock=immediate&_pragma=busy_timeout(30000)&_pragma=journal_mode(wal)")
	must(err)
	defer db.Close()
	_, err = migrate.Up(t.Context(), db, migrate.Options{Dialect: outrider.SQLite})
	must(err)

	var destination atomic.Value
	destination.Store("name: mail")
	options := func() (Options, error) {
		text := fmt.Sprintf("listen: 'off'\nsources: [{name: s, sqlite: {path: %q}}]\ndestinations: [{%s, log: {file: %q}}]", path, destination.Load(), output)
		return Options{Logger: slog.New(slog.NewTextHandler(t.Output(), nil)), Config: load(t, text)}, nil
	}
	first, _ := options()
	supervisor, err := NewSupervisor(t.Context(), first, options)
	must(err)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() {
		if err := supervisor.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	deliver := func(eventType string) string {
		t.Helper()
		_, err := db.ExecContext(ctx, "insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values ('order', '1', ?, '{}')", eventType)
		must(err)
		var sent []byte
		testkit.Until(t, eventType+" is sent", func() bool {
			sent, _ = os.ReadFile(output) // the first delivery can create it
			return strings.Contains(string(sent), eventType)
		})
		return string(sent)
	}
	deliver("Placed")

	destination.Store("name: customer-mail")
	err = supervisor.Reload(ctx)
	if err == nil || !strings.Contains(err.Error(), "customer-mail is new beside mail") || !strings.Contains(outrider.Hint(err), "`from: now`") {
		t.Fatalf("the reload returned %v, with the hint %q", err, outrider.Hint(err))
	}
	if sent := deliver("Paid"); strings.Count(sent, "\n") != 2 {
		t.Errorf("after the refused reload, the destination has:\n%s", sent)
	}

	destination.Store("name: customer-mail, from: now")
	must(supervisor.Reload(ctx))
	if sent := deliver("Shipped"); strings.Count(sent, "Placed") != 1 {
		t.Errorf("after the rename, the destination has:\n%s", sent)
	}
}
