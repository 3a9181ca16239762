package cli

import (
	"bufio"
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/testkit"
)

// One command on a database that has nothing: it says that it makes the tables,
// and relays.
func TestDev(t *testing.T) {
	t.Parallel()
	dsn := "sqlite:" + filepath.Join(t.TempDir(), "new.db")
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	read, write := io.Pipe()
	var errs bytes.Buffer
	code := make(chan int, 1)
	go func() {
		code <- Run(ctx, []string{"dev", "--db", dsn, "--to", "log:"}, strings.NewReader(""), write, &errs)
		_ = write.Close()
	}()
	// Enqueued once there are tables, which a second dev would not make again.
	testkit.Until(t, "the tables exist", func() bool {
		return Run(ctx, []string{"status", "--db", dsn}, strings.NewReader(""), io.Discard, io.Discard) == exitOK
	})
	enqueue(t, dsn, 1)
	line, err := bufio.NewReader(read).ReadBytes('\n')
	if err != nil {
		t.Fatal(err)
	}
	var event struct{ Type, Key string }
	if err := json.Unmarshal(line, &event); err != nil || event.Type != "OrderPlaced" || event.Key != "key-0" {
		t.Errorf("%s, %v", line, err)
	}
	cancel()
	go func() { _, _ = io.Copy(io.Discard, read) }()
	if c := <-code; c != exitOK {
		t.Errorf("exit %d", c)
	}
	for _, want := range []string{"has no outbox yet: creating the tables", dsn + " -> log:", "outrider status --db " + dsn} {
		if !strings.Contains(errs.String(), want) {
			t.Errorf("%q was not said:\n%s", want, errs.String())
		}
	}
}

func TestDevAndInitRunTasks(t *testing.T) {
	t.Parallel()
	types := make(chan string, 2)
	endpoint := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			types <- r.Header.Get("Outrider-Type")
		}
	}))
	defer endpoint.Close()
	dir := t.TempDir()
	dsn, file := "sqlite:"+filepath.Join(dir, "new.db"), filepath.Join(dir, "outrider.yaml")
	dev := start(t, "dev", "--db", dsn, "--task-url", endpoint.URL)
	dev.wait(t, "relaying")
	db, err := sql.Open("sqlite", "file:"+filepath.Join(dir, "new.db")+"?_pragma=busy_timeout(60000)")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.ExecContext(t.Context(), insertTask); err != nil {
		t.Fatal(err)
	}
	testkit.Until(t, "the task has run", func() bool { return len(types) > 0 })
	if dev.signal(t, os.Interrupt); dev.end(t) != exitOK {
		t.Errorf("dev has failed:\n%s", dev.said())
	}

	for destinations, flags := range [][]string{nil, {"--to", "log:"}} {
		name := fmt.Sprint(file, destinations)
		mustRun(t, append([]string{"init", "-c", name, "--db", dsn, "--task-url", endpoint.URL}, flags...)...)
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		c, err := config.Parse(name, text, func(string) (string, bool) { return "whsec_" + strings.Repeat("c2Vj", 8), true })
		if err != nil || len(c.Destinations) != destinations || c.Workers[0].URL.String() != endpoint.URL {
			t.Errorf("%v:\n%s", err, text)
		}
	}
}
