package drivers

import (
	"context"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/ops"
)

// HeartbeatType is the type of heartbeat events, which have no schema.
const HeartbeatType = "outrider.heartbeat"

// Schemas are the schemas of one source.
type Schemas struct {
	driverkit.Schemas
	config *config.Schemas
}

// OpenSchemas opens the schemas of a source. It makes no connection.
func OpenSchemas(src config.Source) (*Schemas, error) {
	opened, err := driverkit.Of(src.Drivers).Schemas(src.Schemas)
	if err != nil {
		return nil, err
	}
	return &Schemas{opened, src.Schemas}, nil
}

// Exempts reports whether an event has no schema, or no payload at the destination.
func (s *Schemas) Exempts(d *config.Destination, r *outrider.Record) bool {
	return r.Type == HeartbeatType || !s.config.Match.Match(r) || d.Kafka != nil && isTombstone(d.Kafka, r)
}

// previewValidator returns ops.ServiceConfig.NewValidator. Each preview loads the current
// schemas, and commands that do not validate work on hosts that lack them.
func previewValidator(c *config.Config, src config.Source) func() (ops.ValidateFunc, error) {
	if src.Schemas == nil {
		return nil
	}
	return func() (ops.ValidateFunc, error) {
		s, err := OpenSchemas(src)
		if err != nil {
			return nil, err
		}
		return func(ctx context.Context, destination string, r *outrider.Record) error {
			d := &config.Destination{}
			if i := slices.IndexFunc(c.Destinations, func(d config.Destination) bool { return d.Name == destination }); i >= 0 {
				d = &c.Destinations[i]
			}
			if s.Exempts(d, r) {
				return nil
			}
			return s.Delivery(d).Preview(ctx, r.Event)
		}, nil
	}
}

func (s sourceChecks) eventSchemas(ctx context.Context) (findings []ops.Finding, _ error) {
	report := func(err error, fix string) bool {
		if err != nil {
			findings = append(findings, ops.Finding{Code: "event-schemas-unavailable", Message: err.Error(), Fix: fix})
		}
		return err != nil
	}
	schemas, err := OpenSchemas(s.source)
	if report(err, "correct the path in the source's schemas block") {
		return findings, nil
	}
	report(schemas.CheckDir(ctx), "correct the file; relays load it without a restart")
	report(schemas.CheckRegistry(ctx), "check the registry's URL and credentials, and that it is running")
	return findings, nil
}
