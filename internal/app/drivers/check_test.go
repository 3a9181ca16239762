package drivers

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
)

// The check makes no connections, so these addresses are only text.
const (
	sqliteSource   = "sqlite: {path: DIR/shop.db}"
	postgresSource = "postgres: {dsn: 'postgres://app@127.0.0.1:1/shop'}"
	mysqlSource    = "mysql: {dsn: 'mysql://app@127.0.0.1:1/shop'}"
	oneLog         = "- {name: a, log: {}}"
	twoLogs        = oneLog + "\n- {name: b, log: {}}"
)

// checkedFile has the source on line 2, and the first destination on line 4.
func checkedFile(t *testing.T, source, rest string) *config.Config {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "text"), []byte("neither a key nor a certificate"), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := alldrivers.Link(config.Parse("outrider.yaml", []byte(strings.ReplaceAll("sources:\n- {name: s, "+source+"}\ndestinations:\n"+rest, "DIR", dir)), os.LookupEnv))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestCheckRefusesWhatCannotRun(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ source, rest, want string }{
		{sqliteSource + ", table: {name: t}", twoLogs, "supports only one; let the application write to the native outbox"},
		{mysqlSource + "}\n- {name: again, " + mysqlSource, "- {name: a, source: s, log: {}}\n- {name: b, source: again, log: {}}", `3: sources[1].name: source "s" reads the same outbox`},
		{mysqlSource + ", table: {name: t}}\n- {name: again, table: {name: t, delivered: note}, " + mysqlSource,
			"- {name: a, source: s, log: {}}\n- {name: b, source: again, log: {}}", `3: sources[1].name: source "s" reads the same table`},
		{postgresSource + ", table: {name: t}, capture: log}\n- {name: again, table: {name: u}, capture: trigger, " + postgresSource,
			"- {name: a, source: s, log: {}}\n- {name: b, source: again, log: {}}", `3: sources[1].capture: source "s" already captures`},
		{sqliteSource + ", table: {name: t, claimed_by: c}", oneLog, "2: sources[0].table: claimed_by and claimed_at require status.publishing"},
		{sqliteSource + ", table: {name: t, payload: p, error: p}", oneLog, "2: sources[0].table.error: column p would be overwritten"},
		{sqliteSource + ", table: {name: t, status: {failed: PENDING}}", oneLog, `sources[0].table.status.failed: "PENDING" is already used for pending`},
		{sqliteSource + ", table: {name: t, zone: Asia/Seoul}", oneLog, "sources[0].table.zone: is \"Asia/Seoul\", but SQLite"},
		{postgresSource + ", table: {name: t, zone: Asia/Soul}, capture: log", oneLog, "sources[0].table.zone: is the unknown zone"},
		{mysqlSource + ", table: {name: t, large_objects: read}", oneLog, "sources[0].table.large_objects: only PostgreSQL"},
		{sqliteSource + ", retention: {published: 1d, archive: {s3: {endpoint: 'http://127.0.0.1:1', region: '', bucket: b, access_key_id: key, secret_access_key: hidden}}}", oneLog, "2: sources[0].retention.archive: "},
		{sqliteSource + ", schemas: {dir: DIR/none}", "- {name: a, log: {}, validate: warn}", "2: sources[0].schemas.dir: "},
		{sqliteSource + ", schemas: {registry: {url: 'https://127.0.0.1:1', tls: {ca_file: DIR/text}}}", oneLog, "2: sources[0].schemas.registry.tls.ca_file: "},
		{sqliteSource, oneLog + "\nadmin: {tls: {cert_file: DIR/text, key_file: DIR/text}}", "5: admin.tls.cert_file: does not form a valid key pair"},
		{sqliteSource, oneLog + "\nlisten: localhost:1\nadmin: {listen: '127.0.0.1:1'}", "6: admin.listen: uses the same port"},
		{sqliteSource, oneLog + "\ntracing: {endpoint: 'https://127.0.0.1:1', tls: {ca_file: DIR/none}}", "5: tracing.tls.ca_file: "},
		{sqliteSource, "- name: a\n  kafka: {brokers: ['127.0.0.1:1']}\n  to: x\n  dead_letter: ..", "7: destinations[0].dead_letter: invalid topic name"},
		{sqliteSource, "- {name: a, to: x, kafka: {brokers: ['127.0.0.1:1'],\n   per_topic: [{topics: '['}]}}", "5: destinations[0].kafka.per_topic[0].topics: "},
		{sqliteSource, "- {name: a, to: x, nats: {urls: ['nats://127.0.0.1:1'],\n   inbox_prefix: 'a.'}}", "5: destinations[0].nats.inbox_prefix: "},
		{sqliteSource, "- {name: a, to: x, nats: {urls: ['nats://127.0.0.1:1'], nkey_file: DIR/text}}", "4: destinations[0].nats.nkey_file: "},
		{sqliteSource, "- {name: a, to: 'http://127.0.0.1:1', http: {\n   secrets: [plaintext]}}", "5: destinations[0].http.secrets[0]: "},
		{sqliteSource, "- {name: a, to: 'http://127.0.0.1:1', http: {success: [404]}}", "4: destinations[0].http.success: contains 404"},
		{sqliteSource, oneLog + "\nworkers: [{name: w, url: 'http://127.0.0.1:1', http: {allow: [127.0.0.1/32], headers: [{name: 'a b', value: hidden}]}}]", "5: workers[0].http.headers: "},
	} {
		c := checkedFile(t, test.source, test.rest)
		for _, purpose := range []config.Purpose{config.ToValidate, config.ToRun} {
			if _, err := Check(t.Context(), c, purpose); !errors.As(err, new(*config.Error)) || !strings.Contains(err.Error(), test.want) {
				t.Errorf("%s\n%s\ngot  %v\nwant %s", test.source, test.rest, err, test.want)
			}
		}
	}
}

func TestCheckWarns(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ source, rest, want string }{
		{sqliteSource + ", retention: {published: 14d, archive: {dir: DIR/new}}", twoLogs, ""},
		{postgresSource + ", table: {name: t, payload: p}, capture: log", twoLogs, ""},
		{postgresSource + ", table: {name: t}, capture: log", twoLogs, "has no payload"},
		{sqliteSource + ", retention: {published: 6m}", oneLog,
			"2: sources[0].retention.published: published events are deleted after 6 minutes, without an archive; m means minutes; if you meant months, write 183d"},
		{sqliteSource + ", retention: {tasks: {done: 84m}}", oneLog, "completed tasks are deleted after 1 hour 24 minutes"},
		{sqliteSource + ", retention: {published: 30d, inbox: 7d}", oneLog, "retention.inbox: is 7 days, but events can be replayed for 30 days"},
		{sqliteSource + ", retention: {inbox: 7d}", oneLog, "events can be replayed at any time"},
		{sqliteSource + ", retention: {published: 30d, payloads: 7d, inbox: 7d}", oneLog, ""},
		{sqliteSource + ", table: {name: t, payload: p, delivered: delete}, retention: {inbox: 7d}", oneLog, ""},
		{sqliteSource + ", table: {name: t, payload: p, delivered: delete}, retention: {inbox: 90s}", oneLog, "inbox entries are deleted after 1 minute 30 seconds"},
		{sqliteSource + ", operations: {history: 3m}", oneLog, "operations.history: the results of finished operations are deleted after 3 minutes"},
		{sqliteSource + ", retention: {published: 90d, payloads: 7d, archive: {table: true}}", oneLog, "retention.payloads: makes the archive omit all payloads"},
		{sqliteSource + ", table: {name: t, payload: p, delivered: delete}, retention: {inbox: 7d, archive: {table: true}}", oneLog, "retention.archive: stays empty"},
		{sqliteSource + ", retention: {published: 7d, archive: {dir: DIR/text}}", oneLog, "archive.dir: is not a directory"},
		{sqliteSource + `, retention: {published: 7d, blackouts: [{from: "08:00", to: "20:00", zone: UTC}, {from: "19:00", to: "09:00", zone: UTC}]}`, oneLog, "cleanup never runs"},
		{sqliteSource + ", table: {name: t, payload: p, delivered: delete}, retention: {published: 7d}", oneLog, "retention.published: has no effect"},
		{sqliteSource + ", table: {name: t, payload: p, status: {}}, retention: {published: 7d}", oneLog, "cleanup cannot run: neither published_at nor created_at"},
		{sqliteSource + ", table: {name: t, no_payload: true, status: {}}, retention: {payloads: 7d}", oneLog, "cleanup cannot run: no payload column"},
		{sqliteSource + ", table: {name: t, payload: p, status: {}}", "- {name: a, log: {}, from: now}", "4: destinations[0].from: has no effect"},
		{sqliteSource, "- {name: a, log: {}, to: x, dead_letter: x}", "dead_letter: is the same as to"},
		{sqliteSource, "- {name: a, log: {}, routes: [{to: x}, {match: 'type:A', to: y}]}", "routes[1].to: is never used"},
		{sqliteSource, "- {name: a, to: x, redis: {addresses: ['127.0.0.1:1'], max_len: 10}}", "redis.max_len: makes Redis delete"},
		{sqliteSource, "- {name: a, to: 'http://127.0.0.1:1', http: {}}", `add allow: ["127.0.0.1/32"]`},
		{sqliteSource, "- {name: a, to: 'http://127.0.0.1:1', http: {allow: [127.0.0.1/32], timeout: 2m}}", "http.timeout: is 2m0s, but publish_timeout"},
	} {
		warnings, err := Check(t.Context(), checkedFile(t, test.source, test.rest), config.ToValidate)
		if got := fmt.Sprint(warnings); err != nil || len(warnings) != min(len(test.want), 1) || !strings.Contains(got, test.want) {
			t.Errorf("%s\n%s\ngot  %s, %v\nwant %s", test.source, test.rest, got, err, test.want)
		}
	}
}

func TestMigrationsDoNotNeedTheFilesOfRelays(t *testing.T) {
	t.Parallel()
	c := checkedFile(t, sqliteSource, "- {name: a, to: x, nats: {urls: ['nats://127.0.0.1:1'], creds_file: DIR/none, tls: {ca_file: DIR/none}}}")
	if warnings, err := Check(t.Context(), c, config.ToMigrate); err != nil || len(warnings) != 2 {
		t.Errorf("got %v and %v, want two warnings", warnings, err)
	}
}
