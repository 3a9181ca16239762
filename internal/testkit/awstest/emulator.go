package awstest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
)

// The keys of Credentials. The emulators accept any.
const (
	AccessKey = "AKIDOUTRIDERTEST"
	SecretKey = "outrider-secret"
)

// Credentials returns static credentials.
func Credentials() aws.CredentialsProvider {
	return aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
		return aws.Credentials{AccessKeyID: AccessKey, SecretAccessKey: SecretKey}, nil
	})
}

// Emulator creates queues and topics on ElasticMQ or moto, and deletes them when the test ends.
type Emulator struct {
	t   *testing.T
	sqs *sqs.Client
	sns *sns.Client
	// queues maps the name of a queue or topic to the URL of the queue that has its messages.
	queues   map[string]*string
	received map[string][]types.Message
}

// NewEmulator connects to the emulator at endpoint.
func NewEmulator(t *testing.T, endpoint string) *Emulator {
	t.Helper()
	client := &http.Client{Transport: &http.Transport{}}
	t.Cleanup(client.CloseIdleConnections)
	return &Emulator{t: t, queues: map[string]*string{}, received: map[string][]types.Message{},
		sqs: sqs.New(sqs.Options{Region: Region, BaseEndpoint: &endpoint, Credentials: Credentials(), HTTPClient: client}),
		sns: sns.New(sns.Options{Region: Region, BaseEndpoint: &endpoint, Credentials: Credentials(), HTTPClient: client})}
}

// Name returns a unique name that ends in suffix, which is "" or ".fifo".
func Name(suffix string) string { return fmt.Sprintf("outrider-test-%016x%s", rand.Uint64(), suffix) }

func (e *Emulator) check(err error) {
	e.t.Helper()
	if err != nil {
		e.t.Fatal(err)
	}
}

// CreateQueue creates a queue and returns its URL.
func (e *Emulator) CreateQueue(name string) string {
	e.t.Helper()
	attributes := map[string]string{"VisibilityTimeout": "600"}
	if strings.HasSuffix(name, ".fifo") {
		attributes["FifoQueue"] = "true"
	}
	out, err := e.sqs.CreateQueue(e.t.Context(), &sqs.CreateQueueInput{QueueName: &name, Attributes: attributes})
	e.check(err)
	e.queues[name] = out.QueueUrl
	e.t.Cleanup(func() {
		_, err := e.sqs.DeleteQueue(context.WithoutCancel(e.t.Context()), &sqs.DeleteQueueInput{QueueUrl: out.QueueUrl})
		e.check(err)
	})
	return *out.QueueUrl
}

// CreateTopic creates a topic and returns its ARN. A queue of the same name subscribes to it with raw
// message delivery, and with the filter policy if that is not empty.
func (e *Emulator) CreateTopic(name, filterPolicy string) string {
	e.t.Helper()
	e.CreateQueue(name)
	topic := &sns.CreateTopicInput{Name: &name}
	if strings.HasSuffix(name, ".fifo") {
		topic.Attributes = map[string]string{"FifoTopic": "true"}
	}
	out, err := e.sns.CreateTopic(e.t.Context(), topic)
	e.check(err)
	e.t.Cleanup(func() {
		_, err := e.sns.DeleteTopic(context.WithoutCancel(e.t.Context()), &sns.DeleteTopicInput{TopicArn: out.TopicArn})
		e.check(err)
	})
	attributes := map[string]string{"RawMessageDelivery": "true"}
	if filterPolicy != "" {
		attributes["FilterPolicy"] = filterPolicy
	}
	_, err = e.sns.Subscribe(e.t.Context(), &sns.SubscribeInput{TopicArn: out.TopicArn, Protocol: new("sqs"),
		Endpoint: new(strings.Replace(*out.TopicArn, ":sns:", ":sqs:", 1)), Attributes: attributes})
	e.check(err)
	return *out.TopicArn
}

// Receive empties a queue, and returns all messages that it has had, as soon as there are at least n.
func (e *Emulator) Receive(name string, n int) []types.Message {
	e.t.Helper()
	for deadline := time.Now().Add(time.Minute); ; {
		in := &sqs.ReceiveMessageInput{QueueUrl: e.queues[name], MaxNumberOfMessages: 10, MessageAttributeNames: []string{"All"}}
		if len(e.received[name]) < n {
			in.WaitTimeSeconds = 1
		}
		out, err := e.sqs.ReceiveMessage(e.t.Context(), in)
		e.check(err)
		if len(out.Messages) == 0 {
			if len(e.received[name]) >= n {
				return e.received[name]
			}
			if time.Now().After(deadline) {
				e.t.Fatalf("%s has had %d messages, want %d", name, len(e.received[name]), n)
			}
			continue
		}
		e.received[name] = append(e.received[name], out.Messages...)
		remove := &sqs.DeleteMessageBatchInput{QueueUrl: in.QueueUrl}
		for i, m := range out.Messages {
			remove.Entries = append(remove.Entries, types.DeleteMessageBatchRequestEntry{Id: new(strconv.Itoa(i)), ReceiptHandle: m.ReceiptHandle})
		}
		_, err = e.sqs.DeleteMessageBatch(e.t.Context(), remove)
		e.check(err)
	}
}
