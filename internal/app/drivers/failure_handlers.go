package drivers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/ops"
)

// refuseFailureHandlers stops a start or a reload whose workers could not start. It ignores an unreachable database, because the worker repeats the check.
func refuseFailureHandlers(ctx context.Context, c *config.Config, s config.Source) error {
	if !slices.ContainsFunc(c.WorkersOf(s.Name), config.Worker.HasFailureHandlers) || !s.IsTasks() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, sqlCheckTimeout)
	defer cancel()
	st, err := OpenStore(ctx, s, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil // the start reports it, or creates the tables
	}
	defer st.Close() //nolint:errcheck // nothing was written
	if table, ok := st.(interface{ CheckFailureHandlers(context.Context) error }); ok {
		if err := table.CheckFailureHandlers(ctx); errors.Is(err, errors.ErrUnsupported) {
			return fmt.Errorf("source %s: a failure handler cannot run: %w", s.Name, err)
		}
	}
	return nil
}

// failureHandlers is doctor's form of refuseFailureHandlers.
func (s sourceChecks) failureHandlers(ctx context.Context) ([]ops.Finding, error) {
	err := refuseFailureHandlers(ctx, s.config, s.source)
	if err == nil || sqldb.IsDenied(err) && !s.mayRunWorkers(ctx) {
		return nil, nil // an operator's role need not insert tasks
	}
	return []ops.Finding{ConfigFinding(err)}, nil
}
