// Package pubsub adds Google Cloud Pub/Sub destinations to package service. It links gRPC, which
// registers /debug/requests and /debug/events on http.DefaultServeMux.
//
//	service.Config{Drivers: []service.Driver{pubsub.Driver{}}, ...}
package pubsub

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/pubsubsink"
	"github.com/outrider-dev/outrider/sink"
)

// errPubSubUnread omits the cause, which the finding destination-unavailable reports.
var errPubSubUnread = errors.New("the topics could not be examined; see the finding destination-unavailable")

// Driver is the service.Driver for Google Cloud Pub/Sub.
type Driver struct{}

// AddTo implements service.Driver.
func (Driver) AddTo(s *driverkit.Set) {
	s.Sinks["pubsub"] = newSink
}

func newSink(d config.Destination, _ *slog.Logger) driverkit.Sink {
	c := d.PubSub
	cfg := pubsubsink.Config{
		Project: c.Project, Topics: d.Rules(), Region: c.Region, Endpoint: c.Endpoint, Emulator: c.Emulator,
		CredentialsFile: string(c.CredentialsFile), DefaultCredentials: c.DefaultCredentials, TLS: driverkit.TLS(c.TLS),
		NoOrderingKeys: !c.OrderingKeys, Timeout: c.Timeout, MaxInFlight: c.MaxInFlight,
	}
	return driverkit.Sink{
		Open:              func() (sink.Sink, error) { return pubsubsink.New(cfg) },
		Diagnose:          func(ctx context.Context) ([]ops.Finding, error) { return diagnosePubSub(ctx, cfg, d.Name) },
		MaxBytes:          pubsubsink.MaxRequestBytes,
		CheckInBackground: true,
	}
}

func diagnosePubSub(ctx context.Context, cfg pubsubsink.Config, destination string) (findings []ops.Finding, _ error) {
	s, err := pubsubsink.New(cfg)
	if err != nil {
		return nil, err
	}
	defer s.Close(ctx) //nolint:errcheck // nothing was sent
	reports, err := s.Inspect(ctx)
	if err != nil {
		return nil, errPubSubUnread
	}
	add := func(code, message, fix string) {
		findings = append(findings, ops.Finding{Code: code, Destination: destination, Message: message, Fix: fix})
	}
	for _, rule := range cfg.Topics {
		if _, constant := rule.To.Constant(); !constant {
			add("destination-unverified", fmt.Sprintf("the topics named by %s depend on the event, and were not checked", rule.To),
				"make sure that each one exists, has a subscription, and grants roles/pubsub.publisher")
		}
	}
	for _, r := range reports {
		if len(r.Unordered) > 0 && !cfg.NoOrderingKeys {
			add("destination-unordered", "these subscriptions do not enable message ordering, so they can receive the events of a key in any order: "+strings.Join(r.Unordered, ", "),
				"create them again with --enable-message-ordering, or set ordering_keys: false if no subscriber needs the order")
		}
		if !r.PermissionChecked {
			add("destination-unverified", "the server did not report whether the credentials may publish to "+r.Topic, "send a test message: outrider doctor --test-publish "+destination)
		}
		switch {
		case !r.Listed:
			add("destination-unverified", "it is unknown whether "+r.Topic+" has a subscription with message ordering", "to check it, run doctor with credentials that have roles/pubsub.viewer")
		case r.Incomplete && !cfg.NoOrderingKeys:
			add("destination-unverified", "some subscriptions of "+r.Topic+" were not checked for message ordering", "doctor reads up to 100 subscriptions, and needs roles/pubsub.viewer on each")
		}
	}
	return findings, nil
}
