package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/admin"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/secret"
)

const (
	adminOpenTimeout = 10 * time.Second
	adminReopenAfter = 3 * time.Second
)

// adminSources returns the events and tasks of each source. They connect on first use.
func (d *Daemon) adminSources(ctx context.Context, c *config.Config) []admin.Source {
	var sources []admin.Source
	for _, src := range c.Sources {
		if src.InboxOnly() && !c.InboxOnly() { // the admin API requires one source
			continue
		}
		for _, tasks := range []bool{false, true} {
			ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
			lazy := &lazyService{cancel: cancel, open: func() (*drivers.Service, error) { return openAdminService(ctx, c, src, tasks, d.log) }}
			d.cleanups.add("admin connections of source "+src.Name, lazy.close)
			sources = append(sources, admin.Source{Name: src.Name, Tasks: tasks, Open: lazy.get})
		}
	}
	return sources
}

func openAdminService(ctx context.Context, c *config.Config, src config.Source, tasks bool, log *slog.Logger) (*drivers.Service, error) {
	ctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(adminOpenTimeout))
	defer cancel()
	if tasks {
		src.OfTasks()
	}
	log = log.With("source", src.Name)
	s, err := drivers.OpenService(ctx, c, src, log)
	if !tasks && errors.Is(err, migrate.ErrMissing) && len(c.Destinations)+len(c.Workers) == 0 && !src.InboxOnly() {
		// --db has only assumed a table of events. The tasks replace it, as in a source that has only workers.
		if ofTasks, tasksErr := drivers.OpenService(ctx, c, src.TaskTable(), log); tasksErr == nil {
			return ofTasks, nil
		}
	}
	if tasks && !src.TasksOnly() && errors.Is(err, migrate.ErrMissing) {
		return nil, outrider.WithHint(fmt.Errorf("task table %w in source %s", ops.ErrNotFound, src.Name), "to use tasks, run: outrider migrate up --set tasks")
	} else if err != nil {
		return nil, err
	}
	return s, nil
}

// checkConsoleSources fails if every table has an error that waiting would not fix.
func checkConsoleSources(ctx context.Context, o Options) error {
	var first error
	for _, src := range o.Config.Sources {
		for _, tasks := range []bool{false, true} {
			s, err := openAdminService(ctx, o.Config, src, tasks, o.Logger)
			switch {
			case err == nil:
				s.Close()
				return nil
			case drivers.IsUnreachable(err), errors.Is(err, secret.ErrUnavailable), errors.Is(err, io.ErrUnexpectedEOF): // as from a proxy without a backend
				o.Logger.Warn("the database is unavailable and will be retried", "source", src.Name, "error", err, "hint", outrider.Hint(err))
				return nil
			case first == nil:
				first = err
			}
		}
	}
	return first
}

// lazyService opens a service on demand. Concurrent requests share one attempt.
type lazyService struct {
	open   func() (*drivers.Service, error)
	cancel context.CancelFunc // interrupts open

	mu      sync.Mutex
	service *drivers.Service
	err     error
	retryAt time.Time
	closed  bool
}

func (l *lazyService) get(context.Context) (*ops.Service, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return nil, errStopping
	}
	if l.service == nil && time.Now().After(l.retryAt) {
		l.service, l.err = l.open()
		l.retryAt = time.Now().Add(adminReopenAfter)
	}
	if l.err != nil {
		return nil, l.err
	}
	return l.service.Service, nil
}

func (l *lazyService) close(context.Context) error {
	l.cancel()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	if l.service != nil {
		l.service.Close()
	}
	return nil
}
