package embedded

import (
	"database/sql"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

func TestIdlePoll(t *testing.T) {
	t.Parallel()
	const withKey = `sources: [{name: s, postgres: {idle_poll: 3s}}]`
	const twoDatabases = `{sources: [{name: a}, {name: b, postgres: {dsn: "postgres://dev@laptop/dev"}}], destinations: [{name: d, source: b, log: {}}]}`
	for name, c := range map[string]struct{ mode, signals, property, file, want string }{
		"own tables":       {modeRun, "true", "", "", "1s"},
		"older parent":     {modeRun, "", "", "", "25ms"},
		"file":             {modeRun, "true", "", withKey, "3s"},
		"property":         {modeRun, "true", "40ms", withKey, "40ms"},
		"adopted and own":  {modeRun, "true", "", ownTable, "25ms 1s"},
		"another database": {modeRun, "true", "", twoDatabases, "1s 25ms"},
		"printed":          {modePrint, "true", "", "", "25ms"},
		"printed property": {modePrint, "true", "2s", "", "2s"},
		"test with a file": {modeTest, "true", "", withKey, "25ms"},
		"test, property":   {modeTest, "true", "2s", "", "25ms"},
	} {
		s := application()
		s.Mode, s.FileText, s.Properties = c.mode, c.file, map[string]string{signalsProperty: c.signals}
		if c.property != "" {
			s.Properties[idlePollProperty] = c.property
		}
		files := &certificateFiles{onlyNames: true}
		draft, err := configure(s, files, &login{files: files}, func(string) {})
		if err != nil {
			t.Fatal(name, err)
		}
		parsed, err := draft.Parse()
		if err != nil {
			t.Fatal(name, err)
		}
		var got []string
		for _, source := range parsed.Sources {
			got = append(got, source.Postgres.IdlePoll.String())
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %v, want %s", name, got, c.want)
		}
	}
}

// signalingParent counts the tasks and events that its child delivers.
type signalingParent struct {
	db       *sql.DB
	input    *json.Encoder
	received atomic.Int64
}

// startSignaling returns when the child accepts signals.
func startSignaling(t *testing.T, dsn, file string) *signalingParent {
	t.Helper()
	driver, address := "pgx", dsn
	if strings.HasPrefix(dsn, "mysql") {
		driver, address = "mysql", testdb.MySQLDriverDSN(t, dsn)
	}
	db, err := sql.Open(driver, address)
	if err != nil {
		t.Fatal(err)
	}
	input, pipe := io.Pipe()
	p := &signalingParent{db: db, input: json.NewEncoder(pipe)}
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { p.received.Add(1) }))
	var announced atomic.Bool
	var running sync.WaitGroup
	t.Cleanup(func() { pipe.Close(); running.Wait(); server.Close(); db.Close() })
	running.Go(func() {
		Run(t.Context(), input, writerFunc(func(text string) {
			for line := range strings.Lines(text) {
				announced.CompareAndSwap(false, line == "signals \n")
				if strings.Contains(line, `"Placed"`) {
					p.received.Add(1)
				} else if strings.HasPrefix(line, "failed") {
					t.Error(line)
				}
			}
		}), "v1")
	})
	err = p.input.Encode(Settings{Mode: modeRun, DSN: dsn, CreateTables: true, FileText: file,
		Tasks: &Tasks{URL: server.URL, Handlers: []Handler{{Type: "Job"}}}, Properties: map[string]string{signalsProperty: "true"}})
	if err != nil {
		t.Fatal(err)
	}
	testkit.Until(t, "the child accepts signals", func() bool { return announced.Load() || t.Failed() })
	return p
}

var insertInto = map[string]string{
	"events": `insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values ('order', '1', 'Placed', '{}')`,
	"tasks":  `insert into outbox_tasks (task_type) values ('Job')`,
}

func (p *signalingParent) commit(table string) error {
	_, err := p.db.Exec(insertInto[table])
	return errors.Join(err, p.input.Encode(request{Committed: table}))
}

func TestSignalsDeliverWithoutPolls(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		database func(testing.TB) string
		block    string
	}{
		"PostgreSQL":   {testdb.Postgres, "postgres: {"},
		"MySQL rows":   {testdb.MySQL, "mysql: {"},
		"MySQL stream": {testdb.MySQL, "mysql: {layout: stream, "},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := startSignaling(t, c.database(t), `{sources: [{name: s, `+c.block+`busy_poll: 1m, idle_poll: 10m}}],
  relay: {safety_poll: 1h, due_poll: 1h}, workers: [{name: w, poll: 1h}], destinations: [{name: d, log: {}}]}`)
			tables, sent := slices.Repeat([]string{"tasks", "events"}, 8), 0
			testkit.Until(t, "each row is delivered before the next is written", func() bool { // polls would need eight minutes
				if int(p.received.Load()) == sent && sent < len(tables) {
					if err := p.commit(tables[sent]); err != nil {
						t.Fatal(err)
					}
					sent++
				}
				return int(p.received.Load()) == len(tables)
			})
		})
	}
}
