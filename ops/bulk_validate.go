package ops

import (
	"context"
	"errors"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/ops/internal/opsdb"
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

// violation returns why the payload that an item would send is refused, or "".
func (s *selector) violation(ctx context.Context, e selectedEvent, item opsdb.Item) (reason string, err error) {
	v := s.validation
	if v == nil || e.Record == nil {
		return "", nil
	}
	r := *e.Record
	if item.Edit != "" {
		edited, err := s.ops.db.Operations.Payload(ctx, item.Edit)
		if err != nil {
			return "", wrap("read the edited payload", err)
		}
		if edited != nil {
			r.Payload = edited
		}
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
