package migrate

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/stream/myconvert"
)

// ConvertOptions adjust Convert.
type ConvertOptions struct {
	// Destinations are the names that relays will use. If set, Convert refuses an outbox whose
	// destination is not among them. If no relay has run yet, the first one receives the stored events.
	Destinations []string

	// SettleTimeout is how long running relays get to record the events in flight. Default: 10 s.
	SettleTimeout time.Duration
}

// Conversion is the result of Convert.
type Conversion struct {
	// Steps are the migrations of the set Positions that were applied.
	Steps []Step
	// Converted is false if the outbox already had the stream layout.
	Converted bool
	// Destination continues where the row layout ended. It is empty if the outbox was unused.
	Destination string
	// Unsettled counts the events that were in flight and had no recorded outcome. They are sent
	// again with the same IDs.
	Unsettled int
}

// Convert gives a MySQL outbox the stream layout. It first applies the sets Stream and Positions.
// It takes an existing set Stream no further than this program requires.
//
// The application can keep inserting events. Relays and cleanup of the row layout stop working,
// and delivery continues with mystore.OpenStream. After an error, the outbox keeps the row layout.
// After a crash or a lost connection it can be Converting; call Convert again then.
// db must allow two connections.
func Convert(ctx context.Context, db *sql.DB, o ConvertOptions) (result Conversion, err error) {
	stream, err := newMigrator(Options{Dialect: outrider.MySQL})
	if err != nil {
		return result, err
	}
	state, err := Versions(ctx, db, stream.Options)
	if err != nil {
		return result, err
	}
	if state.Version > 0 {
		stream.To = stream.required()
	}
	if _, err := Up(ctx, db, stream.Options); err != nil {
		return result, err
	}
	m, err := newMigrator(Options{Dialect: outrider.MySQL, Set: Positions})
	if err != nil {
		return result, err
	}
	if result.Steps, err = m.upTo(ctx, db, len(m.files)); err != nil {
		return result, err
	}
	err = m.transact(ctx, db, func(c *sql.Conn) error {
		if layout, err := readLayout(ctx, c); err != nil || layout == StreamLayout {
			return err
		}
		converter := myconvert.New(db, c, myconvert.Config{Destinations: o.Destinations, SettleTimeout: o.SettleTimeout})
		defer converter.Close()
		return switchLayout(ctx, c, converter, &result)
	})
	if err != nil {
		return result, m.explain(fmt.Errorf("convert the outbox to the stream layout: %w", err))
	}
	if err := m.transact(ctx, db, func(c *sql.Conn) error { return extendKeyIndex(ctx, c) }); err != nil {
		return result, m.explain(fmt.Errorf("the outbox has the stream layout, but its key index could not be extended: %w", err))
	}
	return result, nil
}

// switchLayout runs under the migration lock. Each of its steps can be repeated.
func switchLayout(ctx context.Context, c *sql.Conn, converter *myconvert.Converter, result *Conversion) (err error) {
	defer func() {
		if err != nil {
			err = errors.Join(err, abandonConversion(ctx, c))
		}
	}()
	if err := converter.Prepare(ctx); err != nil {
		return err
	}
	if _, err := c.ExecContext(ctx, writeLayoutSQL(Converting)); err != nil {
		return err
	}
	if err := setFence(ctx, c, true); err != nil {
		return fmt.Errorf("stop the row layout: %w", err)
	}
	moved, err := converter.Move(ctx, writeLayoutSQL(StreamLayout))
	if err != nil {
		return err
	}
	result.Converted, result.Destination, result.Unsettled = true, moved.Destination, moved.Unsettled
	return nil
}

// abandonConversion returns to the row layout, unless an ambiguous commit has completed the conversion.
func abandonConversion(ctx context.Context, c *sql.Conn) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	layout, err := readLayout(ctx, c)
	if err == nil && layout == Converting {
		err = restoreRowLayout(ctx, c)
	}
	if err != nil {
		return outrider.WithHint(fmt.Errorf("return to the row layout: %w", err), "if outrider migrate status reports an interrupted conversion, delivery has stopped; run the command again")
	}
	return nil
}
