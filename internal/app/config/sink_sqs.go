package config

import (
	"time"

	"github.com/outrider-dev/outrider/internal/sinkkit/awstarget"
)

// SQS configures delivery to Amazon SQS. A queue whose name ends in `.fifo` is a FIFO queue.
type SQS struct {
	// Region of the queues that are given by name, such as `eu-west-1`.
	Region string `yaml:"region" means:"the region in the first target"`

	// ID of the account that owns the queues that are given by name. Quote it.
	Account string `yaml:"account" means:"the account of the credentials"`

	// URL that receives all requests, such as a VPC endpoint or an emulator.
	Endpoint string `yaml:"endpoint" means:"the region's endpoint"`

	// AWS credentials. Required.
	AWS *AWSLogin `yaml:"aws"`

	// Up to 6 headers that are always sent as message attributes of their own. A message has at most 10
	// attributes, and further headers share one.
	Attributes []string `yaml:"attributes" means:"none"`

	// Sends the key as the message group to standard queues too, which enables fair queues.
	FairQueues bool `yaml:"fair_queues" default:"false"`

	// TLS settings for HTTPS.
	TLS *TLS `yaml:"tls" means:"the system's CA certificates"`

	// Maximum time to wait for a response.
	Timeout time.Duration `yaml:"timeout" default:"10s" min:"10ms" max:"1h"`

	// Maximum number of concurrent requests. Each has up to 10 messages, with at most one per key.
	MaxInFlight int `yaml:"max_in_flight" default:"64" min:"1" max:"1000"`
}

func (c *SQS) traits() sinkTraits {
	return (*awsSink)(c).traitsFor(awstarget.SQS, "sqs://region/queue")
}

func (c *SQS) check(k *checker, path string, d *Destination) {
	(*awsSink)(c).checkFor(awstarget.SQS, k, path, d)
}

func (c *SQS) applyURL(u sinkURL) error { return (*awsSink)(c).setFromURL(u) }

func (c *SQS) address(target string) string { return (*awsSink)(c).addressFor(awstarget.SQS, target) }
