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
	e.Headers = withSchemaVersion(e.Headers, version)
	return e
}

// SchemaVersion returns the version of the payload's schema, or "" if there is none.
func (t Task) SchemaVersion() string { return t.Headers[SchemaVersionHeader] }

// WithSchemaVersion returns a copy of t with a schema version, such as "2".
// It does not modify t.Headers.
func (t Task) WithSchemaVersion(version string) Task {
	t.Headers = withSchemaVersion(t.Headers, version)
	return t
}

func withSchemaVersion(original map[string]string, version string) map[string]string {
	headers := make(map[string]string, len(original)+1)
	maps.Copy(headers, original)
	headers[SchemaVersionHeader] = version
	return headers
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
