package ops

import (
	"context"
	"errors"
	"time"

	"github.com/outrider-dev/outrider"
)

// ValidateFunc checks an event against its schema. An error with a method
// RetryAfter() time.Duration means that the schema is unavailable.
type ValidateFunc func(ctx context.Context, destination string, r *outrider.Record) error

// previewValidation validates the events of one preview.
type previewValidation struct {
	validate ValidateFunc
	// unavailable prevents repeated waits for a registry that does not respond.
	unavailable map[schemaUse]string
}

type schemaUse struct{ destination, eventType, version string }

func (o *Operations) newPreviewValidation(r PreviewRequest) (*previewValidation, error) {
	switch {
	case !r.Validate:
		return nil, nil
	case !r.Verb.delivers():
		return nil, errorf(ErrInvalid, "%s sends no events, so there is nothing to validate", r.Verb)
	case o.cfg.NewValidator == nil:
		return nil, outrider.WithHint(errorf(ErrInvalid, "%s has no schemas to validate against", o.cfg.Table), "use a configuration whose source sets schemas")
	}
	validate, err := o.cfg.NewValidator()
	return &previewValidation{validate, map[schemaUse]string{}}, err
}

// violation returns why an event is refused, or "". edited replaces its payload unless it is nil.
func (s *selector) violation(ctx context.Context, e selectedEvent, edited []byte) (reason string, err error) {
	v := s.validation
	if v == nil || e.Record == nil {
		return "", nil
	}
	r := *e.Record
	if edited != nil {
		r.Payload = edited
	}
	use := schemaUse{e.Destination, r.Type, r.SchemaVersion()}
	if reason = v.unavailable[use]; reason != "" {
		return reason, nil
	}
	if refusal := v.validate(ctx, e.Destination, &r); refusal != nil {
		reason = refusal.Error()
		if errors.As(refusal, new(interface{ RetryAfter() time.Duration })) && len(v.unavailable) < maxTallies {
			v.unavailable[use] = reason
		}
	}
	return reason, ctx.Err()
}
