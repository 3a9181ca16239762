package drivers

import (
	"context"
	"fmt"
	"io"
	"log/slog"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt/verify/messages"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/internal/sinkkit/readback"
)

// OpenComparison starts to compare the messages of a destination with those of another
// publisher. It returns messages.ErrUnreadable if the destination's broker cannot be read.
func OpenComparison(ctx context.Context, src config.Source, d config.Destination, o messages.Options, log *slog.Logger) (_ *messages.Comparison, err error) {
	driver := sinkDriverOf(d, io.Discard, log)
	if driver.Compared == nil {
		return nil, messages.ErrUnreadable
	}
	destination := messages.Destination{Match: d.Match, Routes: d.Rules(), Dialect: src.Dialect(), Keys: *driver.Compared}
	destination.Current = currentSettings(src, d, destination.Keys)
	if d.Validates() && d.Validate != "warn" {
		schemas, err := OpenSchemas(src)
		if err != nil {
			return nil, err
		}
		destination.Encode = newReadOnlyEncoder(schemas, d).encode
	}
	if destination.Sink, err = driver.Open(); err != nil {
		return nil, Explain(err)
	}
	comparison, err := messages.Open(ctx, destination, o)
	if err != nil {
		_ = destination.Sink.Close(ctx) // nothing was sent
		return nil, Explain(err)
	}
	return comparison, nil
}

// currentSettings returns the values of the settings for which a comparison can suggest another.
func currentSettings(src config.Source, d config.Destination, keys messages.Keys) messages.Settings {
	s := messages.Settings{Destination: map[string]string{}}
	if src.Table != nil {
		s.Table = *src.Table
	}
	if d.To != nil {
		s.Destination["to"] = d.To.String()
	}
	if k := d.Kafka; k != nil {
		s.Destination[keys.Partitioner], s.Destination[keys.KeyFormat] = k.Partitioner, k.KeyFormat
		s.Destination[keys.Format], s.Destination[keys.EventSource] = k.Format, k.Source
		if k.Tombstones != nil {
			s.Destination[keys.Tombstones] = k.Tombstones.String()
		}
	}
	return s
}

// readOnlyEncoder applies a destination's schemas, but registers none.
type readOnlyEncoder struct {
	schemas     *Schemas
	destination *config.Destination
	delivery    driverkit.Delivery
}

func newReadOnlyEncoder(schemas *Schemas, d config.Destination) readOnlyEncoder {
	if d.WireFormat != nil {
		format := *d.WireFormat
		format.Register = false
		d.WireFormat = &format
	}
	return readOnlyEncoder{schemas, &d, schemas.Delivery(&d)}
}

func (e readOnlyEncoder) encode(ctx context.Context, r *outrider.Record, target string) (*outrider.Record, error) {
	if e.schemas.Exempts(e.destination, r) {
		return r, nil
	}
	for ctx.Err() == nil {
		encoded, err := e.delivery.Validate(r, target) // it waits only briefly, and the loop checks ctx
		switch unavailable, loading := e.schemas.Unavailable(err); {
		case err == nil:
			return encoded, nil
		case loading: // Validate has already waited briefly
		case unavailable:
			return nil, fmt.Errorf("cannot encode row %s: %w", r.Row, err)
		default:
			return nil, &readback.RejectedError{Err: err}
		}
	}
	return nil, ctx.Err()
}
