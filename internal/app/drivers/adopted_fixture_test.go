package drivers

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/memsink"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/relay"
)

const (
	// The table has the name of the native outbox.
	adoptedMapping = `name: outbox_events, aggregate_id: k, type: kind, payload: payload, created_at: created_at, unit: ms, error: error, attempts: attempts,
      status: {publishing: PUBLISHING, failed: FAILED, discarded: PUBLISHED}, claimed_by: locked_by, claimed_at: locked_at`
	orderedMapping = adoptedMapping + `, order: [created_at, id]`
	oneDestination = `destinations: [{name: hook, log: {}}]`
	oneWorker      = `workers: [{name: classify, url: "http://worker.invalid/tasks"}]`
)

var (
	servers      = []string{"postgres", "mysql", "mariadb"}
	allDatabases = append([]string{"sqlite"}, servers...)
	operator     = ops.Actor{Name: "operator"}
	discardLog   = slog.New(slog.DiscardHandler)
)

// adopted is an application's table whose row IDs are not in the order of their creation.
type adopted struct {
	*testing.T
	*Service
	database string // its block in a configuration
	config   *config.Config
	db       *sql.DB
	rows     int
}

// onAdopted runs a test on the databases in short, or on those in full.
func onAdopted(t *testing.T, short, full []string, test func(*adopted)) {
	t.Helper()
	t.Parallel()
	for _, name := range testkit.Form(short, full) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := &adopted{T: t}
			switch name {
			case "postgres":
				a.database = fmt.Sprintf("postgres: {dsn: %q}", testdb.Postgres(t))
			case "mysql":
				a.database = fmt.Sprintf("mysql: {dsn: %q}", testdb.MySQL(t))
			case "mariadb":
				a.database = fmt.Sprintf("mysql: {dsn: %q}", testdb.MariaDB(t))
			default:
				a.database = fmt.Sprintf("sqlite: {path: %q}", filepath.Join(t.TempDir(), "db"))
			}
			a.create()
			test(a)
		})
	}
}

func (a *adopted) check(err error) {
	a.Helper()
	if err != nil {
		a.Fatal(err)
	}
}

func (a *adopted) want(what string, got, want any) {
	a.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		a.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func (a *adopted) exec(format string, args ...any) {
	a.Helper()
	_, err := a.db.Exec(fmt.Sprintf(format, args...))
	a.check(err)
}

func (a *adopted) count(from string) (n int) {
	a.Helper()
	a.check(a.db.QueryRow(`select count(*) from ` + from).Scan(&n))
	return n
}

func (a *adopted) configure(mapping, rest string) {
	a.Helper()
	var err error
	a.config, err = alldrivers.Link(config.Parse("outrider.yaml", fmt.Appendf(nil, "sources:\n  - {name: shop, %s, table: {%s}}\n%s", a.database, mapping, rest), os.LookupEnv))
	a.check(err)
}

func (a *adopted) create() {
	a.Helper()
	a.configure(adoptedMapping, oneDestination)
	db, dialect, err := OpenDB(a.config.Sources[0])
	a.check(err)
	a.db = db
	a.Cleanup(func() { db.Close() })
	a.exec(`create table outbox_events (id varchar(36) primary key, k varchar(40) not null, kind varchar(40) not null default 'Placed', payload text,
		status varchar(20) not null, attempts int not null default 0, error text, locked_by varchar(80), locked_at bigint, created_at bigint)`)
	for _, set := range []migrate.Set{migrate.Rows, migrate.Ops} {
		_, err := migrate.Up(a.Context(), db, migrate.Options{Dialect: dialect, Set: set})
		a.check(err)
	}
}

// open connects to the last source of a configuration, as a command does.
func (a *adopted) open(mapping, rest string) {
	a.Helper()
	a.configure(mapping, rest)
	SplitDestinations(a.Context(), a.config)
	s, err := OpenService(a.Context(), a.config, a.config.Sources[len(a.config.Sources)-1], discardLog)
	a.check(err)
	a.Service = s
	a.Cleanup(s.Close)
}

// add inserts a row that is an hour old for each status, and returns their IDs, which descend.
func (a *adopted) add(key string, statuses ...string) (ids []string) {
	a.Helper()
	for _, status := range statuses {
		a.rows++
		ids = append(ids, fmt.Sprint("r", 9999-a.rows))
		a.exec(`insert into outbox_events (id, k, payload, status, created_at) values ('%s', '%s', '{}', '%s', %d)`,
			ids[len(ids)-1], key, status, time.Now().Add(-time.Hour).UnixMilli()+int64(a.rows))
	}
	return ids
}

// claim records a claim of a row, with an error.
func (a *adopted) claim(id, by string, ago time.Duration) {
	a.Helper()
	a.exec(`update outbox_events set locked_by = '%s', locked_at = %d, error = 'timeout: no broker' where id = '%s'`, by, time.Now().Add(-ago).UnixMilli(), id)
}

// relay starts a relay, and waits until it has left only some pending rows.
func (a *adopted) relay(to *memsink.Sink, pending int) {
	a.Helper()
	st, err := OpenStore(a.Context(), a.config.Sources[0], discardLog)
	a.check(err)
	r, err := relay.New(patient.Relay(relay.Config{Store: st, Logger: discardLog, Destinations: []relay.Destination{{Name: "hook", Sink: to}}}))
	a.check(err)
	ctx, cancel := context.WithCancel(a.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = r.Run(ctx) })
	a.Cleanup(func() { cancel(); running.Wait(); st.Close() })
	testkit.Until(a.T, "the relay is idle", func() bool {
		return a.count(`outbox_row_leases where epoch > 0`) > 0 && a.count(`outbox_events where status in ('PENDING', 'PUBLISHING')`) == pending
	})
}

// reasons returns the diagnosis, cause before symptom.
func (a *adopted) reasons() []ops.Finding {
	a.Helper()
	o, err := a.Overview(a.Context())
	a.check(err)
	a.want("a failed check", withCode(o.Reasons(), "check-failed"), ops.Finding{})
	return o.Reasons()
}

func withCode(findings []ops.Finding, code string) ops.Finding {
	if i := slices.IndexFunc(findings, func(f ops.Finding) bool { return f.Code == code }); i >= 0 {
		return findings[i]
	}
	return ops.Finding{}
}

func (a *adopted) diagnose() []ops.Finding {
	a.Helper()
	report, err := a.Diagnose(a.Context(), ops.DoctorRequest{})
	a.check(err)
	return report.Findings
}

func (a *adopted) explain(id string) ops.Explanation {
	a.Helper()
	x, err := a.Explain(a.Context(), ops.DiagnosisRequest{ID: id})
	a.check(err)
	return x.Explanations[0]
}

func (a *adopted) preview(verb ops.Verb, where string) ops.Preview {
	a.Helper()
	p, err := a.Preview(a.Context(), operator, ops.PreviewRequest{Verb: verb, Where: where, All: true})
	a.check(err)
	return p
}

func (a *adopted) perform(p ops.Preview) ops.Operation {
	a.Helper()
	_, err := a.StartOperation(a.Context(), operator, ops.StartRequest{Token: p.Token, Reason: "test", Canary: 1})
	a.check(err)
	runner, err := ops.NewRunner(a.Service.Service, ops.RunnerConfig{})
	a.check(err)
	op, err := runner.RunOperation(a.Context(), p.Token)
	a.check(err)
	return op
}

func (a *adopted) contains(what string, got any, want string) {
	a.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		a.Fatalf("%s: %v lacks %q", what, got, want)
	}
}

func (a *adopted) isPostgres() bool { return a.config.Sources[0].Dialect() == outrider.Postgres }
