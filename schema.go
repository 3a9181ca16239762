package outrider

import (
	"context"
	"fmt"
	"maps"
)

// SchemaVersionHeader is the header that carries the version of a payload's schema.
const SchemaVersionHeader = "schema_version"

// SchemaVersion returns the version of the payload's schema, or "" if there is none.
func (e Event) SchemaVersion() string { return e.Headers[SchemaVersionHeader] }

// WithSchemaVersion returns a copy of e with a schema version, such as "2".
// It does not modify e.Headers.
func (e Event) WithSchemaVersion(version string) Event {
	headers := make(map[string]string, len(e.Headers)+1)
	maps.Copy(headers, e.Headers)
	headers[SchemaVersionHeader] = version
	e.Headers = headers
	return e
}

// Validator checks the content of events. Package schema provides one.
type Validator interface {
	// Validate returns an error to refuse an event. It must be safe for concurrent use.
	Validate(ctx context.Context, e Event) error
}

func (o *Outbox) validateEvents(ctx context.Context, events []Event) error {
	if o.config.Validator == nil {
		return nil
	}
	for i, e := range events {
		if err := o.config.Validator.Validate(ctx, e); err != nil {
			return fmt.Errorf("%w: %w", &EventError{Index: i, Field: "Payload", Problem: "was refused"}, err)
		}
	}
	return nil
}
