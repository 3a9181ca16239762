package daemon

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
)

// lines is a log that may be read while it is written.
type lines struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *lines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// serve runs a daemon until the test ends.
func serve(t *testing.T, d *Daemon) {
	t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- d.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

// add commits an event, and gives its id.
func add(t *testing.T, dsn string) (id string) {
	t.Helper()
	c, err := alldrivers.Link(config.Adhoc(dsn, ""))
	if err != nil {
		t.Fatal(err)
	}
	db, dialect, err := drivers.OpenDB(c.Sources[0])
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	box, err := outrider.New(outrider.Config{Dialect: dialect})
	if err != nil {
		t.Fatal(err)
	}
	id = outrider.NewID()
	if err := box.Add(t.Context(), outrider.WithoutTransaction(db), outrider.Event{ID: id, AggregateType: "order", AggregateID: "1", Type: "Placed", Payload: []byte("x")}); err != nil {
		t.Fatal(err)
	}
	return id
}

// A source whose database is not there at the start holds up no other one, and is
// served as soon as it is there.
func TestSourceAwayAtTheStart(t *testing.T) {
	dir := t.TempDir()
	here, late := filepath.Join(dir, "here.db"), filepath.Join(dir, "late.db")
	up(t, "sqlite:"+here)
	first := add(t, "sqlite:"+here)
	var said lines
	d, err := New(t.Context(), Options{Stdout: os.Stderr, Logger: slog.New(slog.NewTextHandler(&said, nil)), Config: load(t, patient.YAML(fmt.Sprintf(`
listen: 127.0.0.1:0
sources:
  - {name: late, sqlite: {path: %q}}
  - {name: here, sqlite: {path: %q}}
destinations:
  - {name: a, source: here, from: earliest, log: {file: %q}}
  - {name: b, source: late, from: earliest, log: {file: %q}}`, late, here, filepath.Join(dir, "a.log"), filepath.Join(dir, "b.log"))))})
	if err != nil {
		t.Fatal(err)
	}
	serve(t, d)
	got := func(file, id string) func() bool {
		return func() bool {
			b, _ := os.ReadFile(filepath.Join(dir, file))
			return bytes.Contains(b, []byte(id))
		}
	}
	testkit.Until(t, "the event of the source that is there is sent", got("a.log", first))
	testkit.Until(t, "it is said", func() bool {
		return strings.Contains(said.String(), "source is unavailable and will be retried") && strings.Contains(said.String(), "msg=relaying")
	})
	if r := d.Ready(); r.Ready || !r.Sources[1].Ready || !strings.Contains(strings.Join(r.Sources[0].Reasons, ""), "outrider migrate up") {
		t.Errorf("%+v", r)
	}

	up(t, "sqlite:"+late)
	second := add(t, "sqlite:"+late)
	testkit.Until(t, "the event of the one that came late is sent", got("b.log", second))
	testkit.Until(t, "all are ready", func() bool { return d.Ready().Ready })
	testkit.Until(t, "its figures are there", func() bool {
		return slices.ContainsFunc(shown(t, d.sources[0].gauges), func(s string) bool { return strings.HasPrefix(s, "outrider_pending_events{destination=b") })
	})
}

// With no source that can be served there is nothing to wait for.
func TestNoSourceAtTheStart(t *testing.T) {
	dir := t.TempDir()
	got := startError(t, fmt.Sprintf(`
sources: [{name: a, sqlite: {path: %q}}, {name: b, sqlite: {path: %q}}]
destinations: [{name: x, source: a, log: {}}, {name: y, source: b, log: {}}]`, filepath.Join(dir, "a.db"), filepath.Join(dir, "b.db")))
	if !strings.HasPrefix(got, "source a: ") || !strings.Contains(got, "| check the path, or create the database with: outrider migrate up") {
		t.Error(got)
	}
}
