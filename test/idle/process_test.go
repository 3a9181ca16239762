package idle

import (
	"context"
	"database/sql"
	"encoding/binary"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"text/template"
	"time"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"
	_ "modernc.org/sqlite"

	"github.com/outrider-dev/outrider/internal/capture/capturetest"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// settings are the variables of testdata/outrider.yaml.
type settings struct {
	Dialect, Layout, Capture, IdlePoll string
	// Table is the application's table, if any. The table websites has no type, like that of examples/adopted/websites.
	Table   string
	Events  bool // each source has a destination
	Types   int  // of the worker; 0: no worker
	Schemas int  // the number of sources, if there are several
}

// process is outrider run, with its own database and receiver.
type process struct {
	settings
	Sources       []string
	DSN, Receiver string

	t         testing.TB
	name, dir string
	db        *sql.DB
	counter   *faults.Counter // nil on SQLite
	received  chan time.Time

	counted time.Time // by usage
	commits int       // the result of countCommits at that time
}

var check = capturetest.Check

// prepare creates the database and the configuration. ownServer applies to PostgreSQL.
func prepare(t testing.TB, name string, s settings, ownServer bool) *process {
	t.Helper()
	p := &process{settings: s, t: t, name: name, dir: t.TempDir(), received: make(chan time.Time, 100)}
	for i := range max(1, s.Schemas) {
		p.Sources = append(p.Sources, fmt.Sprint("shop", i))
	}
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			p.received <- time.Now()
		}
	}))
	t.Cleanup(receiver.Close)
	p.Receiver = receiver.URL
	p.createDatabase(ownServer || s.Capture == "log")
	if s.Table != "" {
		p.createTable()
	}
	var text strings.Builder
	check(t, template.Must(template.ParseFiles("testdata/outrider.yaml")).Execute(&text, p))
	check(t, os.WriteFile(filepath.Join(p.dir, "outrider.yaml"), []byte(patient.YAML(text.String())), 0o600))
	for _, source := range p.Sources {
		if out, err := p.command("migrate", "up", "--source", source).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", name, err, out)
		}
	}
	return p
}

func (p *process) createDatabase(ownServer bool) {
	switch {
	case p.Dialect == "sqlite":
		p.DSN = filepath.Join(p.dir, "shop.db")
		check(p.t, os.WriteFile(p.DSN, nil, 0o600))
		p.open("sqlite", p.DSN+"?_pragma=busy_timeout(60000)")
		p.db.SetMaxIdleConns(0) // reading the WAL index would release the locks of an open connection
		return
	case p.Dialect == "mysql":
		p.DSN = testdb.MySQL(p.t)
		p.open("mysql", testdb.MySQLDriverDSN(p.t, p.DSN))
		p.DSN = testdb.WithParams(p.DSN, "tls=false")
	case ownServer:
		level := "replica" // PostgreSQL's default
		if p.Capture == "log" {
			level = "logical"
		}
		p.DSN = capturetest.NewCluster(p.t, "wal_level = "+level).DSN("postgres")
		p.open("pgx", p.DSN)
	default:
		p.DSN = testdb.Postgres(p.t)
		p.open("pgx", p.DSN)
	}
	address, err := url.Parse(p.DSN)
	check(p.t, err)
	p.counter = faults.NewCounter(p.t, address.Host, p.Dialect == "mysql")
	address.Host = p.counter.Addr()
	p.DSN = address.String()
}

func (p *process) open(driver, dsn string) {
	var err error
	p.db, err = sql.Open(driver, dsn)
	check(p.t, err)
	p.t.Cleanup(func() { p.db.Close() })
}

func (p *process) createTable() {
	columns := `id uuid primary key default gen_random_uuid(), created_at timestamptz not null default now(), claimed_at timestamptz`
	if p.Dialect == "mysql" {
		columns = `id binary(16) primary key default (unhex(md5(uuid()))), created_at timestamp(6) not null default now(6), claimed_at timestamp(6) null`
	}
	p.exec(`create table ` + p.Table + ` (` + columns + `, aggregate_id varchar(50), kind varchar(50), payload text,
		status varchar(20) not null default 'PENDING', attempts int not null default 0, last_error text)`)
	p.exec(`create index by_status on ` + p.Table + ` (status, created_at)`)
}

func (p *process) exec(statement string) {
	_, err := p.db.ExecContext(p.t.Context(), statement)
	check(p.t, err)
}

func (p *process) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(p.t.Context(), testkit.Program(p.t), append(args, "-c", "outrider.yaml")...)
	cmd.Dir, cmd.Env = p.dir, []string{"SECRET=whsec_" + strings.Repeat("c2hvcDEy", 5)}
	return cmd
}

// startAll starts the processes, and waits until each has done some work. Their silence begins then.
func startAll(processes []*process) {
	for _, p := range processes {
		var log strings.Builder
		cmd := p.command("run")
		cmd.Stdout, cmd.Stderr = &log, &log
		check(p.t, cmd.Start())
		p.t.Cleanup(func() {
			if _ = cmd.Wait(); p.t.Failed() { // the end of the test kills it
				p.t.Logf("%s:\n%s", p.name, &log)
			}
		})
	}
	for _, p := range processes {
		p.deliverAll()
	}
}

// inserts returns the statements that add an event and a task, as far as the process serves them.
func (p *process) inserts() (statements []string) {
	const event = `outbox_events (aggregate_type, aggregate_id, event_type, payload) values ('order', '1', 'type0', '{}')`
	switch {
	case p.Table != "":
		return []string{`insert into ` + p.Table + ` (aggregate_id, kind, payload) values ('1', 'type0', '{}')`}
	case p.Schemas > 0:
		return []string{`insert into shop0.` + event}
	case p.Events:
		statements = append(statements, `insert into `+event)
	}
	if p.Types > 0 {
		statements = append(statements, `insert into outbox_tasks (task_type, payload) values ('type0', '{}')`)
	}
	return statements
}

// deliverAll runs each of inserts, and returns the times until the receiver got the requests.
func (p *process) deliverAll() (delays []time.Duration) {
	ctx, cancel := context.WithTimeout(p.t.Context(), testkit.Patience)
	defer cancel()
	for _, statement := range p.inserts() {
		p.exec(statement)
		committed := time.Now()
		select {
		case at := <-p.received:
			delays = append(delays, at.Sub(committed))
		case <-ctx.Done():
			p.t.Fatalf("%s sent no request after %s", p.name, statement)
		}
	}
	return delays
}

// usage is what a process has asked of its database.
type usage struct {
	statements, writes float64 // per second
	list               faults.Statements
}

var modifies = regexp.MustCompile(`(^|[()] ?)(insert|update|delete|replace) |outbox_capture_advance`)

// advance begins the poll of a PostgreSQL stream, which usually changes no row.
const advance = "with read as materialized"

// usage returns the usage since the previous call. A statement that can write counts as a write, except for advance.
func (p *process) usage() usage {
	var list faults.Statements
	since, before := p.counted, p.commits
	p.commits = p.countCommits()
	if p.counted = time.Now(); p.counter != nil {
		list = p.counter.Take()
	}
	writes := p.commits - before
	for statement, n := range list {
		if modifies.MatchString(statement) && !strings.HasPrefix(statement, advance) {
			writes += n
		}
	}
	seconds := p.counted.Sub(since).Seconds()
	return usage{float64(list.Total()) / seconds, float64(writes) / seconds, list}
}

// countCommits reads a counter of the writes that the statements do not show.
func (p *process) countCommits() (n int) {
	switch {
	case p.Dialect == "sqlite":
		index, err := os.ReadFile(p.DSN + "-shm")
		check(p.t, err)
		n = int(binary.NativeEndian.Uint32(index[8:])) // iChange in the header of the WAL index
	case p.Dialect == "postgres" && p.Schemas == 0 && (p.Table == "" || p.Capture != ""):
		check(p.t, p.db.QueryRowContext(p.t.Context(), `select sum(writes)::int from outbox_leases`).Scan(&n))
	}
	return n
}

// measure returns the usage of each process during one period.
func measure(processes []*process, period time.Duration) map[*process]usage {
	for _, p := range processes {
		p.usage()
	}
	time.Sleep(period)
	used := map[*process]usage{}
	for _, p := range processes {
		used[p] = p.usage()
	}
	return used
}
