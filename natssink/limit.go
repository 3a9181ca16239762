package natssink

import (
	"errors"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/outrider-dev/outrider/sink"
)

var errLimitRaised = errors.New("the server's max_payload was raised; reconnecting to use the new limit")

// publishFailed classifies an error from the client library. The client reads
// max_payload when it connects and a configuration reload does not update it, so
// the limit is checked, once per call, before a message is rejected for its size.
func (c *call) publishFailed(err error) sink.Result {
	if !errors.Is(err, nats.ErrMaxPayload) {
		return c.s.notSent(err)
	}
	if !c.limitChecked {
		c.limitChecked, c.limitRaised = true, c.s.reconnectIfLimitRaised()
	}
	if c.limitRaised {
		return sink.Result{Status: sink.NotSent, Class: sink.ClassHeld, Err: errLimitRaised}
	}
	return c.s.notSent(err)
}

// reconnectIfLimitRaised reads max_payload over a temporary connection. If it is
// higher than the main connection's, it starts a reconnect and returns true.
func (s *Sink) reconnectIfLimitRaised() bool {
	opts, err := s.cfg.options()
	if err != nil {
		return false
	}
	cached := s.conn().MaxPayload()
	probe, err := nats.Connect(strings.Join(s.cfg.URLs, ","), append(opts, nats.RetryOnFailedConnect(false), nats.NoReconnect())...)
	if err != nil {
		return false
	}
	defer probe.Close()
	return probe.MaxPayload() > cached && s.conn().ForceReconnect() == nil
}
