package cli

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// wantExit runs a command, and returns its standard output followed by its standard error.
func wantExit(t *testing.T, want int, args ...string) string {
	t.Helper()
	code, out, errs := runWithInput(t, "", args...)
	if code != want {
		t.Fatalf("outrider %s: exit %d, want %d:\n%s%s", strings.Join(args, " "), code, want, out, errs)
	}
	return out + errs
}

func TestMigrateCoversAllSources(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	a, b := filepath.Join(dir, "a.db"), filepath.Join(dir, "later", "b.db")
	file := writeConfig(t, fmt.Sprintf(`sources: [{name: b, sqlite: {path: %q}}, {name: a, sqlite: {path: %q}}]
destinations: [{name: x, source: a, log: {}}, {name: y, source: b, log: {}}]
`, b, a))
	migrate := func(code int, args ...string) string {
		t.Helper()
		return wantExit(t, code, slices.Concat([]string{"migrate"}, args, []string{"-c", file})...)
	}
	for _, args := range [][]string{{"up", "--to", "1"}, {"status", "--to", "1"}, {"down"}, {"truncate"}} {
		wantOutput(t, migrate(exitUsage, args...), "--source")
	}
	migrate(exitUsage, "up", "--set", "typo")
	migrate(exitMigrate, "status")
	wantOutput(t, migrate(exitFailed, "up"), "source a\nstream: applied 0001", "error: source b: ")

	if err := os.Mkdir(filepath.Dir(b), 0o700); err != nil {
		t.Fatal(err)
	}
	migrate(exitOK, "up", "--source", "b", "--set", "inbox")
	wantOutput(t, migrate(exitMigrate, "status"), "source b\nstream: there is no outbox", "(latest)", "next: outrider migrate up -c "+file+"\n")
	wantOutput(t, migrate(exitOK, "up"), "source b\nstream: applied 0001", "source a\nnothing to do", "next: outrider run -c "+file+"\n")
	wantOutput(t, migrate(exitOK, "up", "--set", "inbox"), "outrider migrate sql -c "+file+" --set inbox --source b\n")

	var view struct {
		State   string
		Sources []struct{ Source, State string }
	}
	if err := json.Unmarshal([]byte(migrate(exitOK, "status", "-o", "json")), &view); err != nil || fmt.Sprint(view) != "{ [{b ok} {a ok}]}" {
		t.Errorf("got %v, %v", view, err)
	}
	if got := migrate(exitOK, "status", "--source", "a", "-o", "json"); strings.Contains(got, `"source`) {
		t.Errorf("the JSON of one source has changed:\n%s", got)
	}

	runManualSQL(t, "sqlite:"+a, doctest.Block{Code: "alter table outbox_leases rename to moved"})
	migrate(exitDrift, "status", "--set", "stream,tasks") // b only lacks a set
	if err := os.WriteFile(b, []byte(strings.Repeat("not a database", 100)), 0o600); err != nil {
		t.Fatal(err)
	}
	wantOutput(t, migrate(exitFailed, "status"), "schema drift", "error: source b: ")
}

// behindProxy returns a proxy for a database server, and the DSN that uses it.
func behindProxy(t *testing.T, dsn string) (*faults.Proxy, string) {
	t.Helper()
	address, err := url.Parse(dsn)
	if err != nil {
		t.Fatal(err)
	}
	proxy := faults.NewProxy(t, address.Host)
	address.Host = proxy.Addr()
	return proxy, address.String()
}

func TestShardsOfTheDeploymentGuide(t *testing.T) {
	t.Parallel()
	broker, topic := testdb.Kafka(t), "shards-"+rand.Text()
	client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.MetadataMinAge(50*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, nil, topic); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = kadm.NewClient(client).DeleteTopics(t.Context(), topic) }()
	client.AddConsumeTopics(topic)

	shards := []string{testdb.Postgres(t), testdb.Postgres(t), testdb.Postgres(t), testdb.Postgres(t)}
	proxy, second := behindProxy(t, shards[1])
	for i, dsn := range []string{shards[0], second, shards[2], shards[3]} {
		setenv(t, fmt.Sprintf("SHARD%d_DB", i+1), dsn)
	}
	setenv(t, "KAFKA_BROKERS", broker)
	blocks := doctest.Read(t, "docs/guides/deploying.md").Blocks("yaml")
	guide := blocks[slices.IndexFunc(blocks, func(b doctest.Block) bool { return b.ID == "shards" })].Code
	file := writeConfig(t, "listen: 127.0.0.1:0\n"+strings.Replace(guide, "order-events", topic, 1))

	proxy.SetDown(true)
	wantOutput(t, wantExit(t, exitFailed, "migrate", "up", "-c", file), "source shard4\nstream: applied 0001", "error: source shard2: ")
	wantOutput(t, wantExit(t, exitFailed, "migrate", "status", "-c", file), "source shard4\nstream: version", "error: source shard2: ")
	proxy.SetDown(false)
	wantOutput(t, mustRun(t, "migrate", "up", "-c", file), "source shard2\nstream: applied 0001")
	mustRun(t, "migrate", "status", "-c", file)

	for i, dsn := range shards {
		runManualSQL(t, dsn, doctest.Block{Code: fmt.Sprintf(
			"insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values ('order', '%d', 'Placed', '{}')", i+1)})
	}
	keys := map[string]bool{}
	awaitKeys := func(want ...string) {
		t.Helper()
		testkit.Until(t, fmt.Sprint("the topic has the keys ", want), func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { keys[string(r.Key)] = true })
			return len(keys) == len(want) && !slices.ContainsFunc(want, func(key string) bool { return !keys[key] })
		})
	}
	proxy.SetDown(true)
	relay := startRetentionRelay(t, file)
	awaitKeys("1", "3", "4")
	proxy.SetDown(false)
	awaitKeys("1", "2", "3", "4")
	relay.stop(t)
}

func TestClonedShardsAreReported(t *testing.T) {
	t.Parallel()
	const (
		table   = `table: {name: shop, type: "=T", unordered: true, payload: payload`
		adopted = table + ", status: {pending: NEW, published: SENT}"
		number  = "insert into outbox_row_sources (source, destination, number) values ('shop', 'orders', 7)"
	)
	// clone gives each database what it would inherit, and separate makes that value differ.
	cases := map[string]struct{ keys, clone, separate string }{
		"sqlite/adopted":   {adopted + "}", number, "update outbox_row_sources set number = 8"},
		"postgres/adopted": {adopted + "}", number, "update outbox_row_sources set number = 8"},
		"mysql/adopted":    {adopted + "}", number, "update outbox_row_sources set number = 8"},
		"sqlite/integer":   {adopted + ", event_id: id}", "select 1", ""},
		"postgres/capture": {table + "}, capture: trigger", "update outbox_capture_namespaces set namespace = 'A'", "update outbox_capture_namespaces set namespace = 'B'"},
		"mysql/native": {"", "alter table outbox_events alter column event_id set default null;\n" +
			"insert into outbox_sources (source, destination, number) values ('outbox_events', 'orders', 7)", "update outbox_sources set number = 8"},
	}
	for _, name := range slices.Concat([]string{"sqlite/integer", "postgres/capture", "mysql/native"}, testkit.Variants(t, "postgres/adopted", "sqlite/adopted", "mysql/adopted")) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			kind, _, _ := strings.Cut(name, "/")
			c, dsns := cases[name], []string{emptyDatabases[kind](t), emptyDatabases[kind](t)}
			var sources, destinations string
			for i, dsn := range dsns {
				runManualSQL(t, dsn, doctest.Block{Code: "create table shop (id bigint primary key, payload text, status varchar(10) default 'NEW')"})
				database := fmt.Sprintf("%s: {dsn: %q}", kind, dsn)
				if path, ok := strings.CutPrefix(dsn, "sqlite:"); ok {
					database = fmt.Sprintf("sqlite: {path: %q}", path)
				}
				sources += fmt.Sprintf("- {name: s%d, %s}\n", i, strings.TrimSuffix(database+", "+c.keys, ", "))
				destinations += fmt.Sprintf("- {name: d%d, source: s%[1]d, log: {}, from: earliest}\n", i)
			}
			proxy := faults.NewProxy(t, "")
			proxy.SetDown(true)
			file := writeConfig(t, fmt.Sprintf("sources:\n- {name: down, postgres: {dsn: 'postgres://app@%s/shop'}, %s}}\n%sdestinations:\n- {name: d, source: down, log: {}}\n%s",
				proxy.Addr(), adopted, sources, destinations))
			wantExit(t, exitFailed, "migrate", "up", "-c", file)
			for _, dsn := range dsns {
				runManualSQL(t, dsn, doctest.Block{Code: c.clone})
			}
			wantFindings(t, "ids-shared", "-c", file, "--source", "s1")
			if got := wantExit(t, exitFailed, "migrate", "up", "-c", file, "--set", "ops"); strings.Count(got, "make the same event ID") != 1 {
				t.Errorf("want one warning in:\n%s", got)
			}
			if c.separate != "" {
				runManualSQL(t, dsns[0], doctest.Block{Code: c.separate})
				wantFindings(t, "ids-can-repeat -ids-shared", "-c", file, "--source", "s1")
			}
		})
	}
}
