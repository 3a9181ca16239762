package driverkit

import (
	"context"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
)

// Schemas are the payload schemas of one source.
type Schemas interface {
	// Delivery returns the validation and encoding for a destination.
	Delivery(*config.Destination) Delivery
	// Unavailable reports whether an error of Delivery.Validate means that the schema is
	// missing, not that the event is invalid, and whether the schema is still being loaded.
	Unavailable(error) (unavailable, loading bool)
	// CheckDir loads every schema of the directory, if the source has one.
	CheckDir(context.Context) error
	// CheckRegistry sends a request to the registry, if the source has one.
	CheckRegistry(context.Context) error
}

// Delivery has the methods of schema.Delivery.
type Delivery interface {
	Validate(r *outrider.Record, to string) (*outrider.Record, error)
	Preview(context.Context, outrider.Event) error
}
