package examples

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// broker carries order events to the billing example.
type broker struct {
	destination string              // the relay's keys, in YAML
	consumer    []string            // the consumer's arguments
	refuse      func(during func()) // refuses messages for a time; the consumer must be stopped
}

// privateKafka refuses messages by stopping.
func privateKafka(d *deployment) broker {
	const topic = "order-events"
	testdb.Kafka(d) // skips the test if there are no servers
	dir := d.TempDir()
	jars, err := filepath.Abs(filepath.Join(cmp.Or(os.Getenv("OUTRIDER_SERVERS_DIR"), "../../.servers"), "kafka", "lib"))
	d.must(err)
	if _, err := os.Stat(jars); err == nil { // otherwise the script downloads them
		d.must(os.Mkdir(filepath.Join(dir, "kafka"), 0o700))
		d.must(os.Symlink(jars, filepath.Join(dir, "kafka", "lib")))
	}
	d.Cleanup(func() { controlKafka(d, dir, "kill") })
	controlKafka(d, dir, "up")
	address := regexp.MustCompile(`OUTRIDER_TEST_KAFKA='?([\d.:]+)`).FindStringSubmatch(controlKafka(d, dir, "env"))[1]
	admin, err := kadm.NewOptClient(kgo.SeedBrokers(address))
	d.must(err)
	d.Cleanup(admin.Close)
	_, err = admin.CreateTopic(d.Context(), 1, 1, nil, topic)
	d.must(err)
	return broker{
		destination: fmt.Sprintf("kafka: {brokers: [%q]}, to: %s", address, topic),
		// With a static member ID, a restarted consumer need not wait for a session timeout.
		consumer: []string{"--spring.kafka.bootstrap-servers=" + address, "--spring.kafka.consumer.properties.group.instance.id=billing"},
		refuse: func(during func()) {
			controlKafka(d, dir, "kill")
			during()
			controlKafka(d, dir, "start")
		},
	}
}

func controlKafka(t testing.TB, dir, action string) string {
	t.Helper()
	command := exec.Command("../../scripts/servers", action, "kafka")
	command.Env = append(os.Environ(), "OUTRIDER_SERVERS_DIR="+dir, "OUTRIDER_KAFKA_OPTS=-XX:TieredStopAtLevel=1 -XX:+UseSerialGC")
	output, err := command.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, output)
	}
	return string(output)
}

// boundedQueue refuses messages whenever it is full.
func boundedQueue(d *deployment, queueType string) broker {
	const capacity = 700
	uri, err := amqp.ParseURI(testdb.RabbitMQ(d))
	d.must(err)
	queue := declareQueue(d, amqp.Table{"x-queue-type": queueType, "x-max-length": capacity, "x-overflow": "reject-publish"})
	return broker{
		destination: fmt.Sprintf("rabbitmq: {urls: ['amqp://%s:%d/'], user: %q, password: %q}, to: /%s", uri.Host, uri.Port, uri.Username, uri.Password, queue.name),
		consumer:    queue.consumerArguments(),
		refuse: func(during func()) {
			during()
			testkit.Until(d, "a full queue", func() bool { return queue.length() >= capacity })
		},
	}
}

func dialRabbitMQ(t testing.TB) *amqp.Connection {
	t.Helper()
	conn, err := amqp.Dial(testdb.RabbitMQ(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// requireRabbitMQ4 skips a test of the default delivery limit on a server that has none.
// It fails if scripts/matrix has asked for a later version.
func requireRabbitMQ4(t testing.TB) {
	t.Helper()
	workDir(t) // skips the test before it requires a server
	if version := fmt.Sprint(dialRabbitMQ(t).Properties["version"]); strings.HasPrefix(version, "3.") {
		if want := os.Getenv("OUTRIDER_RABBITMQ_VERSION"); want != "" && !strings.HasPrefix(want, "3") {
			t.Fatalf("the server is RabbitMQ %s, want %s", version, want)
		}
		t.Skipf("the server is RabbitMQ %s; run scripts/matrix rabbitmq=4.2", version)
	}
}

// rabbitQueue is a durable queue that is deleted after the test.
type rabbitQueue struct {
	d       *deployment
	name    string
	conn    *amqp.Connection
	channel *amqp.Channel
}

func declareQueue(d *deployment, arguments amqp.Table) rabbitQueue {
	q := rabbitQueue{d: d, name: "billing-" + outrider.NewID(), conn: dialRabbitMQ(d)}
	q.channel = q.openChannel()
	_, err := q.channel.QueueDeclare(q.name, true, false, false, false, arguments)
	d.must(err)
	d.Cleanup(func() {
		_, err := q.channel.QueueDelete(q.name, false, false, false)
		d.must(err)
	})
	return q
}

func (q rabbitQueue) openChannel() *amqp.Channel {
	channel, err := q.conn.Channel()
	q.d.must(err)
	return channel
}

// length excludes the messages that a consumer holds.
func (q rabbitQueue) length() int {
	state, err := q.channel.QueueDeclarePassive(q.name, true, false, false, false, nil)
	q.d.must(err)
	return state.Messages
}

func (q rabbitQueue) consumerArguments() []string {
	address := strings.TrimSuffix(testdb.RabbitMQ(q.d), "/")
	return []string{"--spring.profiles.active=rabbitmq", "--spring.rabbitmq.addresses=" + address, "--billing.queue=" + q.name}
}
