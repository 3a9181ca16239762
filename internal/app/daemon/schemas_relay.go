package daemon

import (
	"log/slog"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
)

// schemaErrors exports the counts of a source's validators.
type schemaErrors struct {
	metric     *driverkit.Metric
	validators []*deliveryValidator
}

func newSchemaErrors(source string) *schemaErrors {
	return &schemaErrors{metric: sharedLabels{"source": source}.metric("schema_errors_total",
		"Failed validations. The reason is invalid, or unavailable for each check of an event whose schema is missing.", "destination", "reason")}
}

// Describe implements driverkit.Collector.
func (e *schemaErrors) Describe() []*driverkit.Metric { return []*driverkit.Metric{e.metric} }

// Collect implements driverkit.Collector.
func (e *schemaErrors) Collect(report driverkit.Report) {
	for _, v := range e.validators {
		report(e.metric, float64(v.invalid.count.Load()), v.destination.Name, "invalid")
		report(e.metric, float64(v.unavailable.count.Load()), v.destination.Name, "unavailable")
	}
}

// addValidation sets the Validate hook of the source's destinations that need one.
func (s *source) addValidation(c *config.Config, registry driverkit.Registry) error {
	if s.conf.IsTasks() { // it shares its name with the source's events, but has no destinations
		return nil
	}
	validating := map[string]*config.Destination{}
	for _, d := range c.DestinationsOf(s.conf.Name) {
		if d.Validates() {
			validating[d.Name] = &d
		}
	}
	if len(validating) == 0 {
		return nil
	}
	schemas, err := drivers.OpenSchemas(s.conf)
	if err != nil {
		return err
	}
	counter := newSchemaErrors(s.conf.Name)
	for i, running := range s.engine.Destinations {
		if d := validating[running.Name]; d != nil {
			v := &deliveryValidator{schemas, schemas.Delivery(d), d, s.log.With("destination", d.Name), newSchemaReport(), newSchemaReport()}
			counter.validators = append(counter.validators, v)
			s.engine.Destinations[i].Validate = v.validate
		}
	}
	return registry.Register(counter)
}

// deliveryValidator applies a destination's validation mode, and reports errors.
type deliveryValidator struct {
	schemas              *drivers.Schemas
	delivery             driverkit.Delivery
	destination          *config.Destination
	log                  *slog.Logger
	invalid, unavailable schemaReport
}

type schemaReport struct {
	count   *atomic.Int64
	logging *rate.Limiter
}

func newSchemaReport() schemaReport {
	return schemaReport{new(atomic.Int64), rate.NewLimiter(rate.Every(time.Minute), 10)}
}

func (v *deliveryValidator) validate(r *outrider.Record, to string) (*outrider.Record, error) {
	if v.schemas.Exempts(v.destination, r) {
		return r, nil
	}
	sent, err := v.delivery.Validate(r, to)
	if err == nil {
		return sent, nil
	}
	waits, loading := v.schemas.Unavailable(err)
	report := v.invalid
	if waits {
		report = v.unavailable
	}
	report.count.Add(1)
	warn := func(message string) {
		if report.logging.Allow() {
			v.log.Warn(message, "event", r.ID, "row", r.Row, "error", err)
		}
	}
	if v.destination.Validate == "warn" {
		warn("event did not pass schema validation and is delivered anyway")
		return r, nil
	}
	if waits && !loading { // the relay logs FAILED events
		warn("event waits for its schema; this uses no attempts")
	}
	return nil, err
}
