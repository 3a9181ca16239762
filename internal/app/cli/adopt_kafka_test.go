package cli

import (
	"context"
	"crypto/rand"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// relayToKafka runs the configuration that adopt writes, after edit has changed it. It returns the
// first records of the topic and of the topic with the suffix .dead, as sorted lines of "SUFFIX KEY".
func (a *adoption) relayToKafka(t *testing.T, records int, edit func(config, topic string) string) (keys []string) {
	t.Helper()
	broker, topic := testdb.Kafka(t), "keys-"+rand.Text()
	client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.MetadataMinAge(50*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := kadm.NewClient(client).CreateTopics(t.Context(), 1, 1, nil, topic, topic+".dead"); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = kadm.NewClient(client).DeleteTopics(t.Context(), topic, topic+".dead") }()

	setenv(t, "OUTRIDER_DSN", a.dsn)
	config := answerLikely(mustRun(t, "adopt", "--db", a.dsn, "--table", a.table, "--to", "kafka://"+broker+"/"+topic))
	file := writeConfig(t, "listen: \"off\"\n"+edit(config, topic))
	mustRun(t, "migrate", "up", "-c", file)
	out, err := os.Create(filepath.Join(t.TempDir(), "out"))
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	p := startTo(t, out, nil, "run", "-c", file)
	client.AddConsumeTopics(topic, topic+".dead")
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for len(keys) < records && ctx.Err() == nil {
		for _, r := range client.PollFetches(ctx).Records() {
			keys = append(keys, strings.TrimPrefix(r.Topic, topic)+" "+string(r.Key))
		}
	}
	p.signal(t, syscall.SIGTERM)
	if code := p.end(t); code != exitOK || ctx.Err() != nil {
		t.Errorf("exit %d:\n%s\n%s", code, p.said(), config)
	}
	slices.Sort(keys)
	return keys
}

func TestAdoptSendsBinaryKeysAsBytes(t *testing.T) {
	t.Parallel()
	for _, kind := range testkit.Variants(t, "postgres", "mysql", "sqlite") {
		binary := map[string]string{"postgres": "bytea", "mysql": "tinyblob", "sqlite": "blob"}[kind]
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			a := newAdoption(t, kind, "k", `create table k (id integer primary key, message_key `+binary+` not null, payload text not null, published_at timestamp null);
				insert into k values (1, 'order-7', '{}', null), (2, 'sixteen bytes...', '{}', null)`)
			if out := mustRun(t, "adopt", "--db", a.dsn, "--table", a.table); !strings.Contains(out, "# binary-key: ") {
				t.Errorf("without --to, the finding is missing:\n%s", out)
			}
			keys := a.relayToKafka(t, 2, func(config, _ string) string {
				if strings.Contains(config, "# binary-key: ") {
					t.Errorf("with --to, the finding remains:\n%s", config)
				}
				return config
			})
			if !slices.Equal(keys, []string{" order-7", " sixteen bytes..."}) {
				t.Errorf("got %q", keys)
			}
		})
	}
}

func TestUnconvertibleKeyReachesDeadLettersAsText(t *testing.T) {
	t.Parallel()
	a := newAdoption(t, "sqlite", "k", `create table k (id integer primary key, message_key text not null, payload text not null, published_at timestamp null);
		insert into k values (1, 'order-7', '{}', null), (2, '7', '{}', null)`)
	keys := a.relayToKafka(t, 2, func(config, topic string) string {
		return strings.Replace(config, "    kafka:\n", "    dead_letter: "+topic+".dead\n    kafka:\n      key_format: int32\n", 1)
	})
	if !slices.Equal(keys, []string{" \x00\x00\x00\x07", ".dead order-7"}) {
		t.Errorf("got %q", keys)
	}
}

func TestAdoptWritesTheLibrarysPartitioner(t *testing.T) {
	t.Parallel()
	a := newAdoption(t, "postgres", "published", `create table published ("Id" bigint primary key, "Version" varchar(20) not null, "Name" varchar(200) not null,
		"Content" text, "Retries" int not null, "Added" timestamp not null, "ExpiresAt" timestamp, "StatusName" varchar(50) not null)`)
	out := mustRun(t, "adopt", "--db", a.dsn, "--table", a.table, "--to", "kafka://"+testdb.Kafka(t))
	if !strings.Contains(out, "\n      partitioner: crc32\n") || strings.Contains(out, "# partitioner: ") {
		t.Error(out)
	}
}

func TestAdoptKeepsBinaryUUIDKeysAsText(t *testing.T) {
	t.Parallel()
	a := newAdoption(t, "mysql", "k", `create table k (id integer primary key, aggregate_id binary(16) not null, payload text not null, published_at timestamp null)`)
	out := mustRun(t, "adopt", "--db", a.dsn, "--table", a.table, "--to", "kafka://"+testdb.Kafka(t)+"/t")
	if strings.Contains(out, "\n      key_format:") || !strings.Contains(out, "# uuid-key: ") {
		t.Error(out)
	}
}
