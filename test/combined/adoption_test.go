package combined

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider/internal/app/cli"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

const publisherQuery = "select id, aggregate_id, payload from shop_outbox where status = 'PENDING' and channel = 'web' order by id limit 100"

// defaultAnswer matches a required key, and its comments up to the preselected choice.
var defaultAnswer = regexp.MustCompile(`: +# required: .*\n(?: +#.*\n)*? +#   - (.*?)(?:  \(.*\))?  \[(?:likely|default)\]`)

// TestAdoptionWithReadOnlyRole derives a mapping from a publisher's query and verifies it, with
// masking and a role that can only read the table. The publisher sends binary Kafka keys, and a masked
// value in a header.
func TestAdoptionWithReadOnlyRole(t *testing.T) {
	t.Parallel()
	for _, dialect := range testkit.Variants(t, "postgres", "mysql") {
		t.Run(dialect, func(t *testing.T) {
			t.Parallel()
			d := &deployment{t: t, dir: t.TempDir(), db: newDatabase(t, variant{Kind: adopted, Dialect: dialect}, "")}
			d.db.createReadOnlyTable()
			topic := "combined-" + rand.Text()
			d.startPublisher(topic)

			var stdout, stderr strings.Builder
			if code := cli.Run(t.Context(), []string{"adopt", "--db", d.db.dsn(grants.Viewer), "--table", "shop_outbox", "--query", publisherQuery,
				"--to", "kafka://" + testdb.Kafka(t) + "/" + topic}, strings.NewReader(""), &stdout, &stderr); code != 0 {
				t.Fatalf("adopt: exit code %d\n%s%s", code, &stdout, &stderr)
			}
			if out := stdout.String(); !strings.Contains(out, `where: "channel = 'web'"`) || !strings.Contains(out, "select the same rows") || strings.Contains(out, email) {
				t.Fatalf("want the query's condition, a comparison with the query, and no address:\n%s", out)
			}
			mapping := strings.Replace(defaultAnswer.ReplaceAllString(stdout.String(), ": $1"), "{env: OUTRIDER_DSN}", strconv.Quote(d.db.dsn(grants.Viewer)), 1) +
				"admin: {mask: {fields: [email]}}\n"
			verify := func(configuration string, code int, wanted ...string) {
				t.Helper()
				d.writeFile("viewer.yaml", configuration)
				r := d.local(grants.Viewer, "adopt", "--verify", "--rows=20", "--patience=1m")
				r.want(t, code)
				for _, text := range wanted {
					if !strings.Contains(r.stdout, text) {
						t.Errorf("want %q, got %v", text, r)
					}
				}
				if strings.Contains(r.String(), email) {
					t.Errorf("a masked value is shown: %v", r)
				}
			}
			verify(mapping, 1, "the key differs", "key_format: int64", "the header recipient differs")
			corrected := strings.NewReplacer("    kafka:\n", "    kafka:\n      key_format: int64\n", "    table:\n", "    table:\n      header_columns: [recipient]\n").Replace(mapping)
			verify(corrected, 0, "The compared rows and messages agree.", "The order of delivery was not compared.")
		})
	}
}

// createReadOnlyTable creates a table on which the viewer has only SELECT. Outrider's tables do not exist.
func (db *database) createReadOnlyTable() {
	db.exec(superuser, "create table shop_outbox (%s, aggregate_id bigint, payload text, status varchar(20) not null default 'PENDING', channel varchar(9), recipient varchar(40))",
		regexp.MustCompile(`claimed_at \S+ `).ReplaceAllString(dialectColumns[db.Dialect], ""))
	db.exec(superuser, "grant select on shop_outbox to %s", db.user(grants.Viewer))
	if db.Dialect == "postgres" {
		db.exec(superuser, "grant connect on database %s to %s; grant usage on schema public to %[2]s", db.name(), db.user(grants.Viewer))
	}
}

// startPublisher inserts and publishes rows until the test ends. Some are published when it returns.
func (d *deployment) startPublisher(topic string) {
	t, broker := d.t, kgo.SeedBrokers(testdb.Kafka(d.t))
	received := consumeKafka(t, topic, broker)
	producer, err := kgo.NewClient(broker, kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0), kgo.MetadataMinAge(50*time.Millisecond), kgo.UnknownTopicRetries(-1))
	check(t, err)
	check(t, d.db.insertShopRow(t.Context(), 1))
	var publisher sync.WaitGroup
	t.Cleanup(func() { publisher.Wait(); producer.Close() })
	publisher.Go(func() {
		for n := uint64(1); t.Context().Err() == nil; n++ {
			if err := d.db.publish(context.WithoutCancel(t.Context()), producer, n); err != nil {
				t.Error(err)
				return
			}
		}
	})
	testkit.Eventually(t, func() error {
		if n := len(received()); n < 10 {
			return fmt.Errorf("the publisher has sent %d messages", n)
		}
		return nil
	})
}

// publish leaves row n pending for a moment and sends it. It inserts the next row before it marks this one,
// so that adopt always finds a pending row on which to compare the query with the mapping.
func (db *database) publish(ctx context.Context, producer *kgo.Client, n uint64) error {
	now := map[string]string{"postgres": "now()", "mysql": "utc_timestamp(6)"}[db.Dialect]
	ctxtime.Sleep(ctx, 150*time.Millisecond)
	sent := producer.ProduceSync(ctx, &kgo.Record{Key: binary.BigEndian.AppendUint64(nil, n), Value: []byte(db.shopPayload(n)),
		Headers: []kgo.RecordHeader{{Key: "recipient", Value: []byte(email)}}}).FirstErr()
	inserted := db.insertShopRow(ctx, n+1)
	_, marked := db.connections[superuser].ExecContext(ctx, fmt.Sprintf("update shop_outbox set status = 'PUBLISHED', published_at = %s where aggregate_id = %d", now, n))
	return cmp.Or(sent, inserted, marked)
}

func (db *database) insertShopRow(ctx context.Context, n uint64) error {
	_, err := db.connections[superuser].ExecContext(ctx,
		fmt.Sprintf("insert into shop_outbox (aggregate_id, payload, channel, recipient) values (%d, '%s', 'web', '%s')", n, db.shopPayload(n), email))
	return err
}

// shopPayload is unique on the shared broker, because verification also searches other topics.
func (db *database) shopPayload(n uint64) string {
	return fmt.Sprintf(`{"shop": %q, "order": %d, "email": %q}`, db.name(), n, email)
}
