package drivers

import (
	"cmp"
	"context"
	"log/slog"

	"github.com/outrider-dev/outrider/internal/app/config"
)

// CheckSourceStart returns the error with which a start would fail to serve a source or its copies, apart
// from the errors of Check. It opens the tables as the start does, but joins no relay, and writes nothing.
func CheckSourceStart(ctx context.Context, c *config.Config, src config.Source) error {
	if src.InboxOnly() {
		return CheckInbox(ctx, src)
	}
	tables := c.WithTaskTables(src)
	if copies, ok := c.CopiesOf(src); ok {
		tables = append(tables, copies)
	}
	for _, table := range tables {
		if err := checkTableStart(ctx, c, table); err != nil {
			return Explain(err)
		}
	}
	return nil
}

func checkTableStart(ctx context.Context, c *config.Config, s config.Source) error {
	st, err := OpenStore(ctx, s, slog.New(slog.DiscardHandler))
	if err != nil {
		return cmp.Or(StartRefusal(ctx, s), err)
	}
	defer st.Close() //nolint:errcheck // nothing was written
	if err := StartRefusal(ctx, s); err != nil {
		return err
	}
	if queue, ok := st.(taskChecker); ok && s.IsTasks() {
		return queue.CheckTasks(ctx)
	}
	outbox, ok := st.(joinChecker)
	if !ok {
		return nil
	}
	var names []string
	for _, d := range c.DestinationsOf(s.Name) {
		names = append(names, d.Name)
	}
	return outbox.CheckJoin(ctx, names)
}

type taskChecker interface {
	CheckTasks(ctx context.Context) error
}

type joinChecker interface {
	CheckJoin(ctx context.Context, destinations []string) error
}
