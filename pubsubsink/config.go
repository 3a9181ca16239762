package pubsubsink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"cloud.google.com/go/auth"

	"github.com/outrider-dev/outrider/internal/sinkkit/pubsubname"
	"github.com/outrider-dev/outrider/internal/text/redact"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/sink"
)

// Config configures a Sink. Exactly one of Credentials, CredentialsFile, DefaultCredentials and
// Emulator is required.
type Config struct {
	// Project is the ID of the project that contains the topics. Required.
	Project string

	// Topics select the topic of a message that has none. A topic is an ID in Project, or a full
	// name as in projects/PROJECT/topics/ID. Check and Inspect examine the constant ones.
	Topics route.Rules

	// Region selects a locational endpoint, such as that of us-east1. Endpoint is any other
	// host:port. With neither, the Sink uses the global endpoint, which chooses a region for each request.
	// That requires NoOrderingKeys, because Pub/Sub preserves order only within a region.
	Region, Endpoint string

	// Emulator is the host:port of an emulator. The connection has no encryption and no credentials.
	Emulator string

	// Credentials provides access tokens, and should cache them. It can be an *auth.Credentials.
	Credentials auth.TokenProvider

	// CredentialsFile is a service account key or a workload identity federation configuration.
	// The Sink reads it again when it changes.
	CredentialsFile string

	// DefaultCredentials selects Application Default Credentials: the file that
	// GOOGLE_APPLICATION_CREDENTIALS names, then gcloud's file, then the metadata server.
	DefaultCredentials bool

	// TLS replaces the system's CA certificates, or adds a client certificate. Not with Emulator.
	TLS *sink.TLS

	// NoOrderingKeys sends the key as the attribute "key". Messages of different keys then share
	// requests, and subscribers can receive them in any order.
	NoOrderingKeys bool

	// Timeout limits each request, including one for a token. Default 10s.
	Timeout time.Duration

	// MaxInFlight limits the concurrent requests of the Sink. Default 400.
	MaxInFlight int

	// dial replaces the plain connection in tests.
	dial func(ctx context.Context, address string) (net.Conn, error)
}

func (c Config) withDefaults() Config {
	c.Topics = slices.Clone(c.Topics)
	c.Timeout = cmp.Or(c.Timeout, 10*time.Second)
	c.MaxInFlight = cmp.Or(c.MaxInFlight, 400)
	return c
}

func (c Config) validate() error {
	var problems []string
	require := func(ok bool, format string, args ...any) {
		if !ok {
			problems = append(problems, fmt.Sprintf(format, args...))
		}
	}
	require(pubsubname.IsProject(c.Project), "Project is %q; expected a project ID", redact.URL(c.Project))
	require(c.Region == "" || pubsubname.IsRegion(c.Region), "Region is %q; expected a name such as us-east1", c.Region)
	require(c.Endpoint == "" || pubsubname.IsAddress(c.Endpoint), "Endpoint is %q; expected host:port", redact.URL(c.Endpoint))
	require(c.Emulator == "" || pubsubname.IsAddress(c.Emulator), "Emulator is %q; expected host:port", redact.URL(c.Emulator))
	require(count(c.Region != "", c.Endpoint != "", c.Emulator != "") <= 1, "Region, Endpoint and Emulator are mutually exclusive")
	require(count(c.Credentials != nil, c.CredentialsFile != "", c.DefaultCredentials, c.Emulator != "") == 1,
		"exactly one of Credentials, CredentialsFile, DefaultCredentials and Emulator is required")
	require(c.NoOrderingKeys || c.address() != pubsubname.GlobalEndpoint,
		`the global endpoint does not preserve the order of a key; set Region, such as "us-east1", or NoOrderingKeys`)
	require(c.Emulator == "" || c.TLS == nil, "Emulator and TLS are mutually exclusive")
	require(c.Timeout >= 10*time.Millisecond, "Timeout is %v; expected at least 10ms", c.Timeout)
	require(c.MaxInFlight >= 1, "MaxInFlight is %d; expected at least 1", c.MaxInFlight)
	for _, topic := range c.Topics.Constants() {
		require(pubsubname.IsTopic(topic), "Topics has the invalid name %q; %s", topic, pubsubname.TopicRule)
	}
	if len(problems) > 0 {
		return errors.New(strings.Join(problems, "; "))
	}
	return nil
}

func count(conditions ...bool) (n int) {
	for _, holds := range conditions {
		if holds {
			n++
		}
	}
	return n
}

// address returns the host:port to connect to.
func (c Config) address() string {
	if c.Region != "" {
		return c.Region + "-pubsub.googleapis.com:443"
	}
	return cmp.Or(c.Emulator, c.Endpoint, pubsubname.GlobalEndpoint)
}

// resourceName returns the full name of a valid topic.
func (c Config) resourceName(topic string) string {
	if strings.Contains(topic, "/") {
		return topic
	}
	return "projects/" + c.Project + "/topics/" + topic
}
