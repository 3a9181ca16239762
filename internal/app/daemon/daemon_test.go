package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/jackc/pgx/v5"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/memstore"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
)

func TestCleanupsRunInReverse(t *testing.T) {
	var c cleanups
	var order []string
	for _, name := range []string{"first", "second", "third"} {
		c.add(name, func(context.Context) error {
			order = append(order, name)
			if name != "first" {
				return errors.New("no")
			}
			return nil
		})
	}
	err := c.run(t.Context())
	if diff := cmp.Diff([]string{"third", "second", "first"}, order); diff != "" {
		t.Error(diff)
	}
	if err == nil || err.Error() != "close third: no\nclose second: no" {
		t.Errorf("%v", err)
	}
	if err := c.run(t.Context()); err != nil || len(order) != 3 {
		t.Errorf("a second time: %v, %v", err, order)
	}
}

func load(t *testing.T, text string) *config.Config {
	t.Helper()
	c, err := alldrivers.Link(config.Parse("outrider.yaml", []byte(text), os.LookupEnv))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// Each field of the engine's configuration is given, or the file's default
// would not be the one in force.
func TestRelayConfigIsWhole(t *testing.T) {
	c := load(t, "relay: {name: x, key_share: 7}\nsources: [{name: s, sqlite: {path: x}}]\ndestinations: [{name: d, match: 'type:A,B', http: {}, retry: {max_age: 1h}, retries: [{match: 'type:A', retry: {max_attempts: 2}}], breakers: [{match: 'type:A'}], order: skip, dead_letter: 'https://example.com/y', from: now, to: 'https://example.com/x'}]")
	rc := relayConfig(c.Relay, slog.Default())
	rd := relayDestination(c.Destinations[0], nil)
	given := func(v any, not ...string) {
		s := reflect.ValueOf(v)
		for i := range s.NumField() {
			name := s.Type().Field(i).Name
			if s.Type().Field(i).IsExported() && s.Field(i).IsZero() && !slices.Contains(not, name) {
				t.Errorf("%T.%s is not given", v, name)
			}
		}
	}
	given(rc, "Store", "Destinations", "Hooks", "Gate")
	given(rd, "Sink", "Validate", "Match")
	given(rd.Retry)
	given(rd.Breaker)
	for _, test := range []struct {
		yaml string
		want func(relay.Retry) bool
	}{
		{"{immediate: 0}", func(r relay.Retry) bool { return r.Immediate < 0 }},
		{"{max_attempts: unlimited}", func(r relay.Retry) bool { return r.MaxAttempts < 0 }},
		{"{max_age: unlimited}", func(r relay.Retry) bool { return r.MaxAge == 0 }},
	} {
		c := load(t, "sources: [{name: s, sqlite: {path: x}}]\ndestinations: [{name: d, log: {}, retry: "+test.yaml+"}]")
		if r := relayDestination(c.Destinations[0], nil).Retry; !test.want(r) {
			t.Errorf("%s: %+v", test.yaml, r)
		}
	}
}

// What the file takes, the engine takes: bounds agree.
func TestRelayTakesDefaults(t *testing.T) {
	c := load(t, "sources: [{name: s, sqlite: {path: x}}]\ndestinations: [{name: d, log: {}}]")
	k, err := drivers.OpenSink(c.Destinations[0], os.Stderr, slog.Default())
	if err != nil {
		t.Fatal(err)
	}
	rc := relayConfig(c.Relay, slog.Default())
	rc.Store = memstore.New(memstore.Config{})
	rc.Destinations = []relay.Destination{relayDestination(c.Destinations[0], map[string]sink.Sink{"d": k})}
	if _, err := relay.New(patient.Relay(rc)); err != nil {
		t.Error(err)
	}
}

// startError is what New says, with its hint.
func startError(t *testing.T, yaml string) string {
	t.Helper()
	d, err := New(t.Context(), Options{Config: load(t, yaml), Logger: slog.New(slog.DiscardHandler), Stdout: os.Stderr})
	if err == nil {
		_ = d.Close(t.Context())
		return "started"
	}
	return strings.Join(strings.Fields(err.Error()+" | "+outrider.Hint(err)), " ")
}

const toLog = "\ndestinations: [{name: d, log: {}}]"

func TestStartErrors(t *testing.T) {
	dir := t.TempDir()
	unmigrated := filepath.Join(dir, "empty.db")
	if err := os.WriteFile(unmigrated, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	good := filepath.Join(dir, "good.db")
	up(t, "sqlite:"+good)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for name, test := range map[string]struct{ yaml, want string }{
		"no file":                          {fmt.Sprintf("sources: [{name: s, sqlite: {path: %q}}]", filepath.Join(dir, "x.db")) + toLog, "no such file or directory | check the path, or create the database with: outrider migrate up"},
		"no tables":                        {fmt.Sprintf("sources: [{name: s, sqlite: {path: %q}}]", unmigrated) + toLog, "the outbox has not been migrated"},
		"no server":                        {"sources: [{name: s, postgres: {dsn: 'postgres://u@127.0.0.1:1/x'}}]" + toLog, "connection refused | check the host, port and database in the DSN"},
		"no DSN":                           {"sources: [{name: s, postgres: {dsn: 'postgres://u@[x/y'}}]" + toLog, "outrider.yaml:1: sources[0].postgres.dsn: pgstore: cannot parse the DSN; use postgres://"},
		"port taken":                       {fmt.Sprintf("listen: %s\nsources: [{name: s, sqlite: {path: %q}}]", taken.Addr(), good) + toLog, "address already in use | set listen to another address"},
		"broker away, which is waited for": {fmt.Sprintf("listen: off\nsources: [{name: s, sqlite: {path: %q}}]\ndestinations: [{name: d, kafka: {brokers: ['127.0.0.1:1']}, to: x}]", good), "started"},
		"log into nowhere":                 {fmt.Sprintf("listen: off\nsources: [{name: s, sqlite: {path: %q}}]\ndestinations: [{name: d, log: {file: %q}}]", good, filepath.Join(dir, "no", "log")), "outrider.yaml:3: destinations[0].log.file: cannot be created"},
		"no topic's name":                  {fmt.Sprintf("listen: off\nsources: [{name: s, sqlite: {path: %q}}]\ndestinations: [{name: d, kafka: {brokers: ['127.0.0.1:1']}, to: ..}]", good), `outrider.yaml:3: destinations[0].to: invalid topic name ".."`},
		"no subject":                       {fmt.Sprintf("listen: off\nsources: [{name: s, sqlite: {path: %q}}]\ndestinations: [{name: d, nats: {urls: ['nats://127.0.0.1:1']}, to: $SYS.x}]", good), `outrider.yaml:3: destinations[0].to: invalid or reserved subject "$SYS.x"`},
		"CA missing":                       {fmt.Sprintf("listen: off\nsources: [{name: s, sqlite: {path: %q}}]\ndestinations: [{name: d, nats: {urls: ['nats://127.0.0.1:1'], tls: {ca_file: nowhere}}, to: x}]", good), "nowhere: no such file"},
	} {
		t.Run(name, func(t *testing.T) {
			if got := startError(t, test.yaml); !strings.Contains(got, test.want) {
				t.Errorf("got  %s\nwant %s", got, test.want)
			}
		})
	}
}

// up migrates a database.
func up(t *testing.T, dsn string) {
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
	if _, err := migrate.Up(t.Context(), db, migrate.Options{Dialect: dialect}); err != nil {
		t.Fatal(err)
	}
}

func TestStartErrorsOfPostgres(t *testing.T) {
	dsn := testdb.Postgres(t)
	source := func(dsn string) string {
		return fmt.Sprintf("listen: off\nsources: [{name: s, postgres: {dsn: %q}}]", dsn)
	}
	check := func(name, yaml, want string) {
		t.Helper()
		if got := startError(t, yaml); !strings.Contains(got, want) {
			t.Errorf("%s:\ngot  %s\nwant %s", name, got, want)
		}
	}
	check("no tables", source(dsn)+toLog, "the outbox has not been migrated")
	check("no database", source(strings.Replace(dsn, testdb.DatabaseName(t, dsn), "nowhere", 1))+toLog, "the database does not exist")
	up(t, dsn)
	check("all well", source(dsn)+toLog, "started")
	check("pooler", source(testdb.Pooler(t, testdb.DatabaseName(t, dsn)))+toLog, "started")

	conn, err := pgx.Connect(t.Context(), dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(context.Background())
	role := testdb.DatabaseName(t, dsn) + "_weak"
	if _, err := conn.Exec(t.Context(), fmt.Sprintf("create role %q login", role)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = conn.Exec(context.Background(), fmt.Sprintf("drop role %q", role)) })
	check("no rights", source(strings.Replace(dsn, "postgres@", role+"@", 1))+toLog, "lacks privileges: SELECT on outbox_migrations, SELECT on outbox_events, SELECT, INSERT, UPDATE on outbox_source and more | grant select on outbox_migrations to "+role+"; grant select on outbox_events to ")

	if _, err := conn.Exec(t.Context(), "alter table outbox_events drop column headers"); err != nil {
		t.Fatal(err)
	}
	check("changed tables", source(dsn)+toLog, "changed outside of its migrations")
	if _, err := conn.Exec(t.Context(), "update outbox_migrations set version = version + 10"); err != nil {
		t.Fatal(err)
	}
	check("newer schema", source(dsn)+toLog, "newer than this program")
}

func TestReadinessTellsReasons(t *testing.T) {
	d := &Daemon{redact: func(s string) string { return strings.ReplaceAll(s, "s3cr3t", "***") }}
	if r := d.sourceReadiness("s", relay.Health{}, outrider.WithHint(errors.New("s3cr3t is away"), "look there")); r.Ready ||
		strings.Join(r.Reasons, "; ") != "the source is unavailable and will be retried: *** is away (look there)" {
		t.Errorf("a source that is away: %+v", r)
	}
	for _, test := range []struct {
		name    string
		h       relay.Health
		ready   bool
		reasons string
	}{
		{"at work", relay.Health{Running: true, Relays: 1}, true, ""},
		{"not joined", relay.Health{}, false, "the relay is not registered in the database; it is starting or has stopped"},
		{"starved", relay.Health{Running: true, Starved: true, Renewed: 1500 * time.Millisecond}, false, "leases could not be renewed for 1.5 s; delivery is paused until renewal succeeds"},
		{"store away", relay.Health{Running: true, StoreError: "s3cr3t"}, true, "database query failed: ***"},
		{"store away, and what to do", relay.Health{Running: true, StoreError: "full", StoreHint: "make room", StoreFailing: time.Second}, true,
			"database query failed: full (make room)"},
		{"stuck", relay.Health{Running: true, Stuck: true, StoreError: "s3cr3t", StoreHint: "grant it", StoreFailing: 2500 * time.Millisecond}, false,
			"database queries have been failing for 2.5 s: *** (grant it)"},
		{"maintenance", relay.Health{Running: true, MaintainError: "no partitions", MaintainHint: "make some"}, true, "maintenance: no partitions (make some)"},
		{"destination down", relay.Health{Running: true, Destinations: []relay.DestinationHealth{{Name: "k", Circuit: "open", Down: 2 * time.Second, Error: "connection refused"}}}, true,
			"destination k has been down for 2.0 s: connection refused"},
	} {
		r := d.sourceReadiness("s", test.h, nil)
		if got := strings.Join(append(r.Reasons, r.Notes...), "; "); r.Ready != test.ready || r.Ready != (len(r.Reasons) == 0) || got != test.reasons {
			t.Errorf("%s: ready %v, %q", test.name, r.Ready, got)
		}
	}
}
