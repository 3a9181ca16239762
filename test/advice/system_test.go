package advice

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goccy/go-yaml"
	_ "github.com/jackc/pgx/v5/stdlib" // the applications' driver

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/mystore"
)

// guide describes the application of a guide.
type guide struct {
	page, example, kind string
	// delivery is the rest of the configuration. URL stands for the receiver.
	delivery string
	// insert adds a row. NAME stands for the response that the receiver gives to it.
	insert string
	// publish is one poll of the previous publisher.
	publish string
}

// system is the table of a guide on a server, with the guide's mapping and a receiver.
type system struct {
	guide
	t        *testing.T
	db       *sql.DB
	dsn, url string
	program  string
	mapping  map[string]any
	source   string // further keys of the source
	relay    string // further keys of the relay
	inserted int

	hanging, deferred atomic.Int64 // numbers of requests
}

func newSystem(t *testing.T, g guide) *system {
	t.Helper()
	s := &system{guide: g, t: t, program: testkit.Program(t)}
	var err error
	if g.kind == "mysql" {
		s.dsn = testdb.MySQL(t)
		s.db, err = mystore.OpenDB(s.dsn)
	} else {
		s.dsn = testdb.Postgres(t)
		s.db, err = sql.Open("pgx", s.dsn+"&timezone=UTC")
	}
	s.must(err)
	t.Cleanup(func() { _ = s.db.Close() })
	testdb.Script(t, s.db, filepath.Join("../../examples/adopted", g.example, g.kind+".sql"))

	var file struct {
		Sources []struct{ Table map[string]any }
	}
	s.must(yaml.Unmarshal([]byte(doctest.Read(t, "docs/guides/"+g.page).Blocks("yaml")[0].Code), &file))
	s.mapping = file.Sources[0].Table

	receiver := httptest.NewServer(http.HandlerFunc(s.respond))
	t.Cleanup(receiver.Close)
	s.url = receiver.URL
	s.must(s.command("migrate", "up").Run())
	return s
}

func (s *system) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// respond selects the response by the name in the aggregate ID, which is hexadecimal if its column is binary.
func (s *system) respond(w http.ResponseWriter, r *http.Request) {
	id := strings.ReplaceAll(r.Header.Get("Outrider-Aggregate-Id"), "-", "")
	is := func(name string) bool {
		return strings.HasPrefix(id, name) || strings.HasPrefix(id, fmt.Sprintf("%x", name))
	}
	switch {
	case is("retry"):
		w.WriteHeader(http.StatusInternalServerError)
	case is("reject"):
		w.WriteHeader(http.StatusUnprocessableEntity)
	case is("snooze"), is("hold"):
		w.Header().Set("Outrider-Wait", map[bool]string{true: "task", false: "type"}[is("snooze")])
		fallthrough
	case is("defer"):
		s.deferred.Add(1)
		w.Header().Set("Outrider-Delay", "10800")
		w.WriteHeader(http.StatusTooManyRequests)
	case is("hang"):
		_, _ = io.Copy(io.Discard, r.Body) // the server notices a disconnection only after the body
		s.hanging.Add(1)
		<-r.Context().Done()
	}
}

// command returns a command with the present mapping.
func (s *system) command(args ...string) *exec.Cmd {
	s.t.Helper()
	keys := s.source
	if s.mapping != nil {
		table, err := json.Marshal(s.mapping)
		s.must(err)
		keys = ", table: " + string(table) + keys
	}
	text := fmt.Sprintf("listen: \"off\"\nsources: [{name: shop, %s: {dsn: %q}%s}]\n%s\nrelay: {soft_timeout: 1s%s}\n",
		s.kind, s.dsn, keys, strings.ReplaceAll(s.delivery, "URL", s.url), s.relay)
	file := filepath.Join(s.t.TempDir(), "outrider.yaml")
	s.must(os.WriteFile(file, []byte(patient.YAML(text)), 0o600))
	cmd := exec.CommandContext(s.t.Context(), s.program, append(args, "-c", file)...)
	cmd.Stderr = s.t.Output()
	return cmd
}

// report decodes the output of a command, which exits with 1 if it has findings.
func (s *system) report(into any, args ...string) {
	s.t.Helper()
	out, err := s.command(append(args, "--output=json")...).Output()
	if invalid := json.Unmarshal(out, into); invalid != nil {
		s.t.Fatalf("%v: %v: %s", args, err, out)
	}
}

// run starts Outrider. stop shuts it down, which interrupts the requests that get no response.
func (s *system) run() (stop func()) {
	s.t.Helper()
	cmd := s.command("run")
	s.must(cmd.Start())
	stop = sync.OnceFunc(func() {
		_ = cmd.Process.Signal(os.Interrupt) // it may have ended with the test
		_ = cmd.Wait()                       // the rows show the result
	})
	s.t.Cleanup(stop)
	return stop
}

func (s *system) sql(statement string) string {
	return strings.ReplaceAll(statement, "TABLE", s.mapping["name"].(string))
}

func (s *system) exec(statement string) {
	s.t.Helper()
	_, err := s.db.Exec(s.sql(statement))
	s.must(err)
}

// insertion returns the statement that adds a row whose aggregate ID begins with name.
func (s *system) insertion(name string) string {
	s.inserted++
	return s.sql(strings.ReplaceAll(s.insert, "NAME", fmt.Sprintf("%s%0*d", name, 16-len(name), s.inserted)))
}

func (s *system) add(names ...string) {
	s.t.Helper()
	for _, name := range names {
		s.exec(s.insertion(name))
	}
}

// addHanging adds rows, and waits until the receiver has their requests.
func (s *system) addHanging(count int) {
	s.t.Helper()
	for range count {
		s.add("hang")
	}
	testkit.Until(s.t, "the requests have arrived", func() bool { return s.hanging.Load() >= int64(count) })
}

func (s *system) await(want int, condition string) {
	s.t.Helper()
	testkit.Eventually(s.t, func() error {
		var n int
		s.must(s.db.QueryRow(s.sql("select count(*) from TABLE where " + condition)).Scan(&n))
		if n != want {
			return fmt.Errorf("%d rows have %s, want %d", n, condition, want)
		}
		return nil
	})
}

// runPrevious lets the application add rows, and its previous publisher finish them.
func (s *system) runPrevious() (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			for _, statement := range []string{s.insertion("ok"), s.sql(s.publish)} {
				if _, err := s.db.Exec(statement); err != nil {
					s.t.Error(err)
					return
				}
				ctxtime.Sleep(ctx, 100*time.Millisecond)
			}
		}
	})
	stop = func() { cancel(); running.Wait() }
	s.t.Cleanup(stop)
	return stop
}
