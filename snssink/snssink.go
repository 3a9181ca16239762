// Package snssink delivers events to Amazon SNS, to standard and FIFO topics.
//
//	s, err := snssink.New(snssink.Config{
//		Region:      "eu-west-1",
//		Credentials: awsConfig.Credentials,
//		Topics:      route.Rules{rule}, // such as arn:aws:sns:eu-west-1:123456789012:orders.fifo
//	})
//
// Messages, order, deduplication and results are those of package sqssink, with a topic in place of
// the queue. There are two differences, both for the sake of filter policies: the attribute
// outrider-headers is in Base64, and it also contains the headers whose values have a double
// quote, a backslash, a tab or a line break.
//
// A message has at most 10 attributes, because SNS discards a message with more for every SQS
// subscription that uses raw message delivery.
//
// Delivered means that the topic has accepted the message. SNS discards it if no subscription matches.
package snssink

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/outrider-dev/outrider/internal/sinkkit/awsbatch"
	"github.com/outrider-dev/outrider/internal/sinkkit/awstarget"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/sink"
)

// Config configures a Sink.
type Config struct {
	// Region is that of the topics that are given by name. Required.
	Region string

	// Account is the ID of the account that owns the topics that are given by name. Such topics require it.
	Account string

	// Endpoint is the URL that receives all requests. Default: the endpoint of the topic's region.
	Endpoint string

	// Credentials is called before every request, so it must cache, as aws.CredentialsCache does. If it
	// has a method Invalidate(), the sink calls that when SNS refuses the credentials. Required; the
	// SDK's default chain is never used.
	Credentials aws.CredentialsProvider

	// Topics selects the topic of a message that has no target. A topic is an ARN, NAME or
	// ACCOUNT/NAME. It is a FIFO topic if its name ends in .fifo.
	Topics route.Rules

	// Destination is part of the deduplication ID. Sinks that must each deliver an event to the same
	// FIFO topic need different values.
	Destination string

	// Attributes names at most 6 headers that are always attributes of their own. List those that filter
	// policies use. A message is rejected if such a header has characters that a policy cannot read.
	Attributes []string

	// FairQueues sends the key as the message group to standard topics too, which forward it to SQS.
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

// Sink is a sink.Sink for SNS.
type Sink struct{ batches *awsbatch.Sink }

var (
	_ sink.Sink    = (*Sink)(nil)
	_ sink.Checker = (*Sink)(nil)
)

// New returns a Sink, or an error that names the invalid fields. It does not connect.
func New(cfg Config) (*Sink, error) {
	batches, err := awsbatch.New(awsbatch.Config{
		Service: awstarget.SNS, Region: cfg.Region, Account: cfg.Account, Endpoint: cfg.Endpoint, Credentials: cfg.Credentials,
		Targets: cfg.Topics, Destination: cfg.Destination, Attributes: cfg.Attributes, FairQueues: cfg.FairQueues,
		Timeout: cfg.Timeout, MaxInFlight: cfg.MaxInFlight, TLS: cfg.TLS, Dial: cfg.dial,
	}, newAPI)
	if err != nil {
		return nil, fmt.Errorf("snssink: config: %w", err)
	}
	return &Sink{batches}, nil
}

// Publish implements sink.Sink.
func (s *Sink) Publish(ctx context.Context, b sink.Batch) { s.batches.Publish(ctx, b) }

// Capabilities implements sink.Sink. Deduplicates is set if all rules of Config.Topics end in .fifo.
func (s *Sink) Capabilities() sink.Capabilities { return s.batches.Capabilities() }

// Check implements sink.Checker. It reports unusable credentials, and the errors of Describe.
func (s *Sink) Check(ctx context.Context) error { return s.batches.Check(ctx) }

// Close implements sink.Sink.
func (s *Sink) Close(context.Context) error {
	s.batches.Close()
	return nil
}

// Topic describes a topic.
type Topic struct {
	Name string
	FIFO bool
	// Denied is the error if the credentials lack sns:GetTopicAttributes. The topic may then be
	// missing, and the fields below are zero.
	Denied error
	// MaxBytes is the topic's MaximumMessageSize.
	MaxBytes int
	// NoSubscriptions means that SNS reports no confirmed subscription.
	NoSubscriptions bool
}

// Describe returns the topics of Config.Topics that do not depend on the event. The error names those
// that are missing or unreachable. It sends no message, so it does not test sns:Publish.
func (s *Sink) Describe(ctx context.Context) ([]Topic, error) {
	all, err := s.batches.Describe(ctx)
	topics := make([]Topic, len(all))
	for i, d := range all {
		topics[i] = Topic(d)
	}
	return topics, err
}
