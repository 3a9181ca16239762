package library_test

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sink"
)

// scenario is a table with rows as a library writes them, and what must become of them.
type scenario struct {
	name, library, table string
	servers              string // separated by spaces
	script               string // see server.translate
	// answers has an entry for each question that adopt must ask. An empty answer accepts the default.
	answers map[string]string
	// differences are the findings that adopt must report.
	differences []string
	// messages are all that must be sent. Those of one key are in order.
	messages []message
	// state is a query that must return want after the delivery; see server.values.
	state, want string
}

// message has all custom headers, and an ID only if the library defines it.
type message struct {
	id, key, body string
	headers       map[string]string
}

// Each scenario runs adopt, loads the configuration that it prints, and delivers with a relay.
func TestLibraries(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"postgres", "mysql", "mariadb", "sqlite"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			s := openServer(t, kind)
			for _, c := range scenarios {
				if slices.Contains(strings.Fields(c.servers), kind) {
					t.Run(c.name, func(t *testing.T) { c.run(t, s) })
				}
			}
		})
	}
}

func (c scenario) run(t *testing.T, s server) {
	t.Helper()
	s.exec(t, c.script)
	report := c.adopt(t, s)
	var mapping strings.Builder
	report.WriteMapping(&mapping, "    ")
	t.Log(&mapping)
	source := s.source(t, mapping.String())

	preview, err := rowstore.PreviewTable(t.Context(), s.db, s.dialect, *source.Table, 100)
	if err != nil {
		t.Fatal(err)
	}
	if int(preview.Due) != len(c.messages) {
		t.Fatalf("%d rows are due, want %d: %+v", preview.Due, len(c.messages), preview)
	}
	received := startRelay(t, source)
	testkit.Eventually(t, func() error {
		if state := s.values(t, c.state); received.Len() < len(c.messages) || state != c.want {
			return fmt.Errorf("%d messages were sent, and the table has %q; want %d and %q", received.Len(), state, len(c.messages), c.want)
		}
		return nil
	})
	c.compare(t, received.Messages())
}

// adopt checks the questions and findings, and returns the report with the answers.
func (c scenario) adopt(t *testing.T, s server) *adopt.Report {
	t.Helper()
	report, err := adopt.Look(t.Context(), s.db, s.dialect, c.table)
	if err != nil {
		t.Fatal(err)
	}
	if report.Preset != c.library {
		t.Fatalf("the library is %q, want %q", report.Preset, c.library)
	}
	if questions := report.Questions(); len(questions) != len(c.answers) {
		t.Fatalf("the questions are %+v, want the keys of %v", questions, c.answers)
	}
	for _, q := range report.Questions() {
		answer, expected := c.answers[q.Key]
		if answer == "" {
			answer = q.Default
		}
		if err := report.Answer(q.Key, s.translate(answer)); err != nil || !expected {
			t.Fatalf("%+v: expected: %t, %v", q, expected, err)
		}
	}
	for _, name := range c.differences {
		if finding(report, name) == nil {
			t.Errorf("%s is not among the findings %+v", name, report.Finding)
		}
	}
	if f := finding(report, "added-columns"); f != nil {
		t.Errorf("columns of the library are not accounted for: %s", f.Evidence)
	}
	return report
}

func finding(report *adopt.Report, name string) *adopt.Finding {
	if i := slices.IndexFunc(report.Finding, func(f adopt.Finding) bool { return f.Name == name }); i >= 0 {
		return &report.Finding[i]
	}
	return nil
}

func (c scenario) compare(t *testing.T, sent []sink.Message) {
	t.Helper()
	position := map[string]int{} // of the last message of each key
	for _, want := range c.messages {
		i := slices.IndexFunc(sent, func(m sink.Message) bool { return string(m.Payload) == want.body })
		if i < 0 {
			for _, m := range sent {
				t.Logf("sent: %s", m.Payload)
			}
			t.Fatalf("no message has the body %s", want.body)
		}
		got := sent[i]
		if want.id != "" && got.ID != want.id || got.Key != want.key || !maps.Equal(got.Headers, want.headers) {
			t.Errorf("got  %s, key %q, %v\nwant %s, key %q, %v", got.ID, got.Key, got.Headers, want.id, want.key, want.headers)
		}
		if want.key != "" && i < position[want.key] {
			t.Errorf("%s overtook an earlier message", want.body)
		}
		position[want.key] = i
	}
}

func startRelay(t *testing.T, source config.Source) *memsink.Sink {
	t.Helper()
	log := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	st, err := drivers.OpenStore(t.Context(), source, log)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { st.Close() })
	received := memsink.New(memsink.Config{})
	r, err := relay.New(patient.Relay(relay.Config{Store: st, Logger: log,
		Destinations: []relay.Destination{{Name: "out", Sink: received}}}))
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- r.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return received
}

// server is a database that all scenarios share.
type server struct {
	db      *sql.DB
	dialect outrider.Dialect
	address string // the source's settings
}

func openServer(t *testing.T, kind string) server {
	t.Helper()
	var s server
	switch kind {
	case "postgres":
		s.address = fmt.Sprintf("postgres: {dsn: %q}", testdb.Postgres(t))
	case "mysql":
		s.address = fmt.Sprintf("mysql: {dsn: %q}", testdb.MySQL(t))
	case "mariadb":
		s.address = fmt.Sprintf("mysql: {dsn: %q}", testdb.MariaDB(t))
	default:
		s.address = fmt.Sprintf("sqlite: {path: %q}", filepath.Join(t.TempDir(), "db"))
	}
	var err error
	if s.db, s.dialect, err = drivers.OpenDB(s.source(t, "")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.db.Close() })
	if _, err := migrate.Up(t.Context(), s.db, migrate.Options{Dialect: s.dialect, Set: migrate.Rows}); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s server) source(t *testing.T, mapping string) config.Source {
	t.Helper()
	file := filepath.Join(t.TempDir(), "outrider.yaml")
	text := "sources:\n  - name: x\n    " + s.address + "\n" + mapping + "destinations: [{name: out, log: {}}]\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := alldrivers.Link(config.Load(file))
	if err != nil {
		t.Fatal(err)
	}
	return c.Sources[0]
}

var bracketed = regexp.MustCompile(`\[([\w.]+)\]`)

// translate adapts SQL to the server: [Name] is a quoted name, and $TYPE a column type.
func (s server) translate(text string) string {
	quoted, types := `"$1"`, []string{"$INSTANT", "timestamptz", "$LOCAL", "timestamp", "$UUID", "uuid", "$BYTES", "bytea", "$SERIAL", "bigserial"}
	switch s.dialect {
	case outrider.MySQL:
		quoted, types = "`$1`", []string{"$INSTANT", "timestamp(6) null", "$LOCAL", "datetime(6)", "$UUID", "varchar(36)", "$BYTES", "blob", "$SERIAL", "bigint auto_increment", `\`, `\\`}
	case outrider.SQLite:
		types = []string{"$INSTANT", "text", "$LOCAL", "text", "$UUID", "text", "$BYTES", "blob", "$SERIAL primary key", "integer primary key autoincrement"}
	}
	return strings.NewReplacer(types...).Replace(bracketed.ReplaceAllString(text, quoted))
}

func (s server) exec(t *testing.T, script string) {
	t.Helper()
	if s.dialect == outrider.Postgres {
		script = "set timezone = 'UTC';\n" + script
	}
	conn, err := s.db.Conn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for statement := range strings.SplitSeq(s.translate(script), ";\n") {
		if _, err := conn.ExecContext(t.Context(), statement); err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
	}
}

// values returns the sorted results of a query, separated by spaces.
func (s server) values(t *testing.T, query string) string {
	t.Helper()
	rows, err := s.db.QueryContext(t.Context(), s.translate(query))
	if err != nil {
		t.Fatal(err)
	}
	var values []string
	for rows.Next() {
		var value string
		if err := rows.Scan(&value); err != nil {
			t.Fatal(err)
		}
		values = append(values, value)
	}
	if err := rows.Err(); err != nil {
		t.Fatal(err)
	}
	slices.Sort(values)
	return strings.Join(values, " ")
}
