package daemon

import (
	"errors"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/drivers"
	"github.com/outrider-dev/outrider/schema"
)

func newSchemaErrors(source string) *prometheus.CounterVec {
	return prometheus.NewCounterVec(prometheus.CounterOpts{Name: "outrider_schema_errors_total", ConstLabels: prometheus.Labels{"source": source},
		Help: "Failed validations. The reason is invalid, or unavailable for each check of an event whose schema is missing."}, []string{"destination", "reason"})
}

// addValidation sets the Validate hook of the source's destinations that need one.
func (s *source) addValidation(c *config.Config, registry *prometheus.Registry) error {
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
	schemas, err := drivers.OpenSchemas(s.conf.Schemas)
	if err != nil {
		return err
	}
	counter := newSchemaErrors(s.conf.Name)
	for i, running := range s.engine.Destinations {
		if d := validating[running.Name]; d != nil {
			v := &deliveryValidator{schemas, schemas.Delivery(d), d, s.log.With("destination", d.Name),
				newSchemaReport(counter.WithLabelValues(d.Name, "invalid")), newSchemaReport(counter.WithLabelValues(d.Name, "unavailable"))}
			s.engine.Destinations[i].Validate = v.validate
		}
	}
	return registry.Register(counter)
}

// deliveryValidator applies a destination's validation mode, and reports errors.
type deliveryValidator struct {
	schemas              *drivers.Schemas
	delivery             schema.Delivery
	destination          *config.Destination
	log                  *slog.Logger
	invalid, unavailable schemaReport
}

type schemaReport struct {
	count   prometheus.Counter
	logging *rate.Limiter
}

func newSchemaReport(count prometheus.Counter) schemaReport {
	return schemaReport{count, rate.NewLimiter(rate.Every(time.Minute), 10)}
}

func (v *deliveryValidator) validate(r *outrider.Record, to string) (*outrider.Record, error) {
	if v.schemas.Exempts(v.destination, r) {
		return r, nil
	}
	sent, err := v.delivery.Validate(r, to)
	if err == nil {
		return sent, nil
	}
	_, waits := errors.AsType[*schema.UnavailableError](err)
	report := v.invalid
	if waits {
		report = v.unavailable
	}
	report.count.Inc()
	warn := func(message string) {
		if report.logging.Allow() {
			v.log.Warn(message, "event", r.ID, "row", r.Row, "error", err)
		}
	}
	if v.destination.Validate == "warn" {
		warn("event did not pass schema validation and is delivered anyway")
		return r, nil
	}
	if waits && !errors.Is(err, schema.ErrLoading) { // the relay logs FAILED events
		warn("event waits for its schema; this uses no attempts")
	}
	return nil, err
}
