// Package driverkit is the contract between the program and its optional drivers, which are the
// packages under service/. Both sides import this package, and neither imports the other, so a
// Go program links only the libraries of the drivers that it names.
//
// Link stores the named drivers in a configuration and in each of its sources and destinations.
// The code that opens one of these finds the drivers with Of. Nothing is registered in the
// process, so two services in one program can have different drivers.
package driverkit

import (
	"context"
	"log/slog"

	"github.com/outrider-dev/outrider/archive"
	"github.com/outrider-dev/outrider/internal/app/adopt/verify/messages"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/store"
)

// Set has the optional drivers of a program. Each driver fills its own field. Link refuses a
// configuration that needs a field that is nil, so the code that opens something can call its field.
type Set struct {
	// Sinks are indexed by the key of the destination's block, such as "nats".
	Sinks map[string]func(config.Destination, *slog.Logger) Sink
	// SQLite opens a mapped table, or the native outbox if table is nil. Its package also
	// links the database/sql driver "sqlite".
	SQLite func(ctx context.Context, c *config.SQLite, table *rowstore.Table, log *slog.Logger) (store.SQLStore, error)
	AWS    AWS
	// S3 performs no I/O. keys is nil unless c has an aws block.
	S3      func(c *config.S3, keys AWSKeySource) (archive.Bucket, error)
	Parquet archive.ParquetCodec
	// Schemas makes no connection.
	Schemas func(*config.Schemas) (Schemas, error)
	// Metrics returns a new registry, which already has the metrics of the process.
	Metrics func(version string) Registry
	// Tracing starts an exporter for c.Tracing.
	Tracing func(ctx context.Context, c *config.Config, version string, log *slog.Logger) (Tracer, error)
}

// Of returns the Set in the field Drivers of a configuration, source or destination.
// The Set is empty if Link was not called.
func Of(drivers any) *Set {
	if s, ok := drivers.(*Set); ok {
		return s
	}
	return &Set{}
}

// Sink opens and checks the sink of one destination. Only Open is required.
type Sink struct {
	Open func() (sink.Sink, error)
	// Validate checks the settings. It is needed if Open has effects, such as connecting.
	Validate func() error
	// Reach is doctor's check of the destination. The default is Open followed by the sink's Check.
	Reach func(context.Context) error
	// Diagnose returns further findings for doctor.
	Diagnose func(context.Context) ([]ops.Finding, error)
	// MaxBytes is the configured size limit of a message, the broker's default, or 0 if there is none.
	MaxBytes int64
	// CheckInBackground lets a relay start while the sink's Check waits, for example for credentials.
	// Check must then be safe to call concurrently with Publish.
	CheckInBackground bool
	// Compared is set if the sink implements readback.Sink. It names the sink's settings.
	Compared *messages.Keys
}

// Tracer records the spans of deliveries.
type Tracer interface {
	// Wrap returns a sink that records a span for each message. name is that of d, or of its dead letters.
	Wrap(s sink.Sink, d config.Destination, name string) sink.Sink
	// Close exports the remaining spans, and waits at most a few seconds for the receiver.
	Close(context.Context) error
}
