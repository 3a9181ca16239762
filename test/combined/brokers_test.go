package combined

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/redis/go-redis/v9"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outrider-dev/outrider/internal/testkit/awstest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// reader returns the bodies of all messages that a destination has received so far.
type reader func() []string

// prepareCopy creates the target of a destination, and records its address in the settings.
func (d *deployment) prepareCopy(destination string) reader {
	t, brokers, name := d.t, &d.settings.Brokers, d.settings.Name
	switch destination {
	case "kafka", "debezium":
		brokers.Kafka = testdb.Kafka(t)
		brokers.KafkaSASL, _, _ = testdb.KafkaSASL(t)
		return consumeKafka(t, name, kgo.SeedBrokers(brokers.Kafka))
	case "msk":
		brokers.MSK = mockMSK(t, d.authority.Server("localhost"))
		return consumeKafka(t, name, kgo.SeedBrokers(brokers.MSK), kgo.DialTLSConfig(d.clientTLS))
	case "rabbitmq":
		brokers.RabbitMQ = strings.Replace(testdb.RabbitMQ(t), "guest:guest@", "", 1) // the default user
		return consumeRabbitMQ(t, brokers.RabbitMQ, name)
	case "nats":
		brokers.NATS = testdb.NATS(t)
		return consumeNATS(t, brokers.NATS, name)
	case "sqs":
		brokers.SQS = testdb.SQS(t)
		emulator := awstest.NewEmulator(t, brokers.SQS)
		emulator.CreateQueue(name + ".fifo")
		return readQueue(emulator, name+".fifo")
	case "sns":
		brokers.SNS = testdb.SNS(t)
		emulator := awstest.NewEmulator(t, brokers.SNS)
		emulator.CreateTopic(name+".fifo", "")
		return readQueue(emulator, name+".fifo")
	case "pubsub":
		return readPubSub(d.startPubSub(), "orders", "shipments")
	case "redis":
		brokers.Redis = testdb.Redis(t)
		return readRedis(t, brokers.Redis, name)
	default:
		return func() []string {
			text, err := os.ReadFile(d.path("events.jsonl"))
			check(t, err)
			return slices.Collect(strings.Lines(string(text)))
		}
	}
}

// messages collects what a consumer receives.
type messages struct {
	mu     sync.Mutex
	bodies []string
}

func (m *messages) add(body []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.bodies = append(m.bodies, string(body))
}

func (m *messages) read() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.bodies)
}

func consumeKafka(t *testing.T, topic string, options ...kgo.Opt) reader {
	t.Helper()
	client, err := kgo.NewClient(append(options, kgo.ConsumeTopics(topic))...)
	check(t, err)
	admin := kadm.NewClient(client)
	_, err = admin.CreateTopic(t.Context(), 1, 1, nil, topic)
	check(t, err)
	var received messages
	var consumer sync.WaitGroup
	consumer.Go(func() {
		for t.Context().Err() == nil {
			client.PollFetches(t.Context()).EachRecord(func(r *kgo.Record) { received.add(r.Value) })
		}
	})
	t.Cleanup(func() {
		consumer.Wait()
		_, err := admin.DeleteTopic(context.WithoutCancel(t.Context()), topic)
		client.Close()
		check(t, err)
	})
	return received.read
}

// mockMSK starts a Kafka broker that accepts any IAM login, and returns its address.
func mockMSK(t *testing.T, serverTLS *tls.Config) string {
	t.Helper()
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.TLS(serverTLS))
	check(t, err)
	t.Cleanup(cluster.Close)
	cluster.ControlKey(kmsg.SASLHandshake.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		return r.ResponseKind(), nil, true
	})
	cluster.ControlKey(kmsg.SASLAuthenticate.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		response := r.ResponseKind().(*kmsg.SASLAuthenticateResponse)
		response.SASLAuthBytes = []byte(`{"version": "2020_10_22"}`)
		return response, nil, true
	})
	return cluster.ListenAddrs()[0]
}

func consumeRabbitMQ(t *testing.T, address, queue string) reader {
	t.Helper()
	connection, err := amqp.Dial(address)
	check(t, err)
	var consumer sync.WaitGroup
	t.Cleanup(consumer.Wait)
	t.Cleanup(func() { connection.Close() })
	channel, err := connection.Channel()
	check(t, err)
	_, err = channel.QueueDeclare(queue, false, true, false, false, nil)
	check(t, err)
	deliveries, err := channel.Consume(queue, "", true, false, false, false, nil)
	check(t, err)
	var received messages
	consumer.Go(func() {
		for delivery := range deliveries {
			received.add(delivery.Body)
		}
	})
	return received.read
}

func consumeNATS(t *testing.T, address, subject string) reader {
	t.Helper()
	connection, err := nats.Connect(address)
	check(t, err)
	t.Cleanup(connection.Close)
	js, err := jetstream.New(connection)
	check(t, err)
	stream, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: subject, Subjects: []string{subject}})
	check(t, err)
	t.Cleanup(func() { check(t, js.DeleteStream(context.WithoutCancel(t.Context()), subject)) })
	consumer, err := stream.OrderedConsumer(t.Context(), jetstream.OrderedConsumerConfig{})
	check(t, err)
	var received messages
	subscription, err := consumer.Consume(func(m jetstream.Msg) { received.add(m.Data()) })
	check(t, err)
	t.Cleanup(subscription.Stop)
	return received.read
}

func readRedis(t *testing.T, address, stream string) reader {
	t.Helper()
	client := redis.NewClient(&redis.Options{Addr: address})
	t.Cleanup(func() {
		client.Del(context.WithoutCancel(t.Context()), stream)
		client.Close()
	})
	return func() (bodies []string) {
		entries, err := client.XRange(t.Context(), stream, "-", "+").Result()
		check(t, err)
		for _, entry := range entries {
			bodies = append(bodies, fmt.Sprint(entry.Values["payload"]))
		}
		return bodies
	}
}

// createBucket creates the archive's bucket, and records its address in the settings.
func (d *deployment) createBucket() {
	s3 := &d.settings.S3
	s3.Endpoint, s3.AccessKey, s3.SecretKey = testdb.S3(d.t)
	endpoint, err := url.Parse(s3.Endpoint)
	check(d.t, err)
	client, err := minio.New(endpoint.Host, &minio.Options{Region: "local", Creds: credentials.NewStaticV4(s3.AccessKey, s3.SecretKey, "")})
	check(d.t, err)
	check(d.t, client.MakeBucket(d.t.Context(), d.settings.Name, minio.MakeBucketOptions{}))
	d.t.Cleanup(func() {
		check(d.t, client.RemoveBucketWithOptions(context.WithoutCancel(d.t.Context()), d.settings.Name, minio.RemoveBucketOptions{ForceDelete: true}))
	})
}
