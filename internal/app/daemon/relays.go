package daemon

import (
	"cmp"
	"log/slog"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/sink"
)

// relayConfig says in the engine's terms what the file says. All values are
// given, so that the file's defaults hold and not the engine's. The store is not.
func relayConfig(c config.Relay, log *slog.Logger) relay.Config {
	return relay.Config{
		Name:               c.Name,
		Logger:             log,
		LeaseTTL:           c.LeaseTTL,
		Grace:              c.Grace,
		MaxRecords:         c.MaxRecords,
		MaxBytes:           int(c.MaxBytes),
		KeyShare:           c.KeyShare,
		InFlightClaims:     c.InFlightClaims,
		MaxBytesInFlight:   int(c.MaxBytesInFlight),
		MaxRecordsInFlight: c.MaxRecordsInFlight,
		MaxExceptions:      c.MaxExceptions,
		MaxStarts:          c.MaxStarts,
		SoftTimeout:        c.SoftTimeout,
		SettleTimeout:      c.SettleTimeout,
		PollMin:            c.PollMin,
		PollMax:            c.PollMax,
		SafetyPoll:         c.SafetyPoll,
		DuePoll:            c.DuePoll,
		MaintainEvery:      c.MaintainEvery,
		SweepEvery:         c.SweepEvery,
	}
}

// relayDestination is a destination with its sinks, which are given by name.
func relayDestination(d config.Destination, sinks map[string]sink.Sink) relay.Destination {
	out := relay.Destination{
		Name:           d.Name,
		Sink:           sinks[d.Name],
		Select:         d.Match,
		FromNow:        d.From == "now",
		Retry:          relayRetry(d.Retry),
		Breaker:        relay.Breaker(d.Breaker),
		PublishTimeout: d.PublishTimeout,
		SlowAfter:      d.SlowAfter,
		Limits:         d.Limits(),
	}
	for _, r := range d.Retries {
		out.Retries = append(out.Retries, relay.RetryRule{Match: r.Match.Match, Retry: relayRetry(r.Retry)})
	}
	for _, r := range d.Breakers {
		out.Breakers = append(out.Breakers, relay.BreakerRule{Name: r.Match.String(), Match: r.Match.Match, Breaker: relay.Breaker(r.Breaker)})
	}
	if d.DeadLetter != nil {
		dead := d.DeadLetters()
		out.DeadLetters = &relay.DeadLetters{Sink: sinks[dead.Name], To: dead.Rules().To}
	}
	if d.Order == "skip" {
		out.Order = relay.Skip
	}
	if rules := d.Rules(); len(rules) > 0 {
		out.To = rules.To
	}
	return out
}

func relayRetry(r config.Retry) relay.Retry {
	// For the relay, an Immediate of 0 selects the default, and -1 means none.
	return relay.Retry{Immediate: cmp.Or(r.Immediate, -1), Base: r.Base, Cap: r.Cap, MaxAttempts: r.MaxAttempts, MaxAge: max(0, r.MaxAge)}
}
