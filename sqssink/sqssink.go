// Package sqssink delivers events to Amazon SQS, to standard and FIFO queues.
//
//	s, err := sqssink.New(sqssink.Config{
//		Region:      "eu-west-1",
//		Credentials: awsConfig.Credentials,
//		Queues:      route.Rules{rule}, // such as orders.fifo
//	})
//
// # Messages
//
// The body is the payload, and the attributes are [sink.Headers] and key. SQS restricts both, so two
// further attributes describe what had to be encoded. [Decode] reverses them.
//
//	outrider-encoding  "base64" if the payload is not text that XML allows; "empty" if it is empty
//	outrider-headers   a JSON object of the headers that are not valid attributes or exceed the limit of 10
//
// # Order and duplicates
//
// A key has one message in flight at a time, because SQS accepts the entries that follow a failed entry
// of a request. On a FIFO queue, the key is the message group, and SQS discards a repeated attempt within
// five minutes. It does not discard a replay, a dead-letter message or the copy of another destination.
// A standard queue can reorder and duplicate the messages that it has accepted.
//
// # Results
//
// The SDK does not retry.
//
//	throttled, also by KMS                 Retry   throttled
//	credentials missing, expired or wrong  NotSent auth
//	access denied, or unusable KMS key     Retry   auth
//	no such queue                          Retry   no_target
//	invalid queue name                     Reject  no_target
//	too large                              Reject  oversize
//	invalid attribute or content           Reject  invalid
//	no connection                          NotSent unreachable
//	connection lost, or server error       Unknown unreachable
//	no response in time                    Unknown timeout
//	missing from the response              Unknown other
//	any other error                        Retry   refused
//
// The receipt of a delivered message is QUEUE@MESSAGE_ID.
package sqssink

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/outrider-dev/outrider/internal/sinkkit/awsbatch"
	"github.com/outrider-dev/outrider/internal/sinkkit/awstarget"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/sink"
)

// Config configures a Sink.
type Config struct {
	// Region is that of the queues that are given by name. Required.
	Region string

	// Account is the ID of the account that owns the queues that are given by name. Default: the
	// account of the credentials.
	Account string

	// Endpoint is the URL that receives all requests. Default: the endpoint of the queue's region.
	Endpoint string

	// Credentials is called before every request, so it must cache, as aws.CredentialsCache does. If it
	// has a method Invalidate(), the sink calls that when SQS refuses the credentials. Required; the
	// SDK's default chain is never used.
	Credentials aws.CredentialsProvider

	// Queues selects the queue of a message that has no target. A queue is NAME, ACCOUNT/NAME, an ARN
	// or a queue URL. It is a FIFO queue if its name ends in .fifo.
	Queues route.Rules

	// Destination is part of the deduplication ID. Sinks that must each deliver an event to the same
	// FIFO queue need different values.
	Destination string

	// Attributes names at most 6 headers that are always attributes of their own. A message is rejected
	// if such a header has characters that SQS forbids.
	Attributes []string

	// FairQueues sends the key as the message group to standard queues too.
	FairQueues bool

	// Timeout limits a request, including the retrieval of credentials. Default 10s.
	Timeout time.Duration

	// MaxInFlight limits the concurrent requests, each of which has up to 10 messages. Default 64.
	MaxInFlight int

	// TLS configures HTTPS. Default: the system's CA certificates.
	TLS *sink.TLS

	// dial replaces the plain connection in tests.
	dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Sink is a sink.Sink for SQS.
type Sink struct{ batches *awsbatch.Sink }

var (
	_ sink.Sink    = (*Sink)(nil)
	_ sink.Checker = (*Sink)(nil)
)

// New returns a Sink, or an error that names the invalid fields. It does not connect.
func New(cfg Config) (*Sink, error) {
	batches, err := awsbatch.New(awsbatch.Config{
		Service: awstarget.SQS, Region: cfg.Region, Account: cfg.Account, Endpoint: cfg.Endpoint, Credentials: cfg.Credentials,
		Targets: cfg.Queues, Destination: cfg.Destination, Attributes: cfg.Attributes, FairQueues: cfg.FairQueues,
		Timeout: cfg.Timeout, MaxInFlight: cfg.MaxInFlight, TLS: cfg.TLS, Dial: cfg.dial,
	}, newAPI)
	if err != nil {
		return nil, fmt.Errorf("sqssink: config: %w", err)
	}
	return &Sink{batches}, nil
}

// Publish implements sink.Sink.
func (s *Sink) Publish(ctx context.Context, b sink.Batch) { s.batches.Publish(ctx, b) }

// Capabilities implements sink.Sink. Deduplicates is set if all rules of Config.Queues end in .fifo.
func (s *Sink) Capabilities() sink.Capabilities { return s.batches.Capabilities() }

// Check implements sink.Checker. It reports unusable credentials, and the errors of Describe.
func (s *Sink) Check(ctx context.Context) error { return s.batches.Check(ctx) }

// Close implements sink.Sink.
func (s *Sink) Close(context.Context) error {
	s.batches.Close()
	return nil
}

// Queue describes a queue.
type Queue struct {
	Name string
	FIFO bool
	// Denied is the error if the credentials lack sqs:GetQueueAttributes. The queue may then be missing.
	Denied error
	// MaxBytes is the queue's MaximumMessageSize, or 0 if Denied is set.
	MaxBytes int
}

// Describe returns the queues of Config.Queues that do not depend on the event. The error names those
// that are missing or unreachable. It sends no message, so it does not test sqs:SendMessage.
func (s *Sink) Describe(ctx context.Context) ([]Queue, error) {
	all, err := s.batches.Describe(ctx)
	queues := make([]Queue, len(all))
	for i, d := range all {
		queues[i] = Queue{Name: d.Name, FIFO: d.FIFO, Denied: d.Denied, MaxBytes: d.MaxBytes}
	}
	return queues, err
}

// Decode returns the payload and all headers of a received message. The message can also come from
// package snssink, through a subscription with raw message delivery. The consumer must request all
// message attributes.
func Decode(m types.Message) (payload []byte, headers map[string]string, err error) {
	attributes := make(map[string]string, len(m.MessageAttributes))
	for name, a := range m.MessageAttributes {
		attributes[name] = aws.ToString(a.StringValue)
	}
	if payload, headers, err = awsbatch.Decode(aws.ToString(m.Body), attributes); err != nil {
		return nil, nil, fmt.Errorf("sqssink: %w", err)
	}
	return payload, headers, nil
}
