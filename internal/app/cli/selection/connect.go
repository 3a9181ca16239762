package selection

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// capability is what a command requires of a store and of the database role.
type capability struct {
	privileges  drivers.Privileges
	unsupported error // returned by WithAuditedStore if the store lacks the interface
}

// The capabilities that commands require.
var (
	CanInspect = capability{privileges: drivers.ToInspect}
	CanOperate = capability{privileges: drivers.ToAct}
	CanRetire  = capability{drivers.ToRetire, outrider.WithHint(errors.New("this source does not support retire"),
		"this table records one destination in its rows; to rename it, see docs/guides/routing.md")}
	CanRebase = capability{drivers.ToInspect, outrider.WithHint(errors.New("this source does not support rebase"),
		"only Outrider's own tables on PostgreSQL and MySQL's stream layout store positions that a restore can invalidate; other sources need no rebase after a restore")}
	CanNote          = capability{privileges: drivers.ToAct}
	CanPause         = capability{privileges: drivers.ToPause}
	CanReadAudit     = capability{privileges: drivers.ToReadAudit}
	CanRunOperations = capability{privileges: drivers.ToOperate}
)

// WithService calls f with the service of the table.
func WithService[R any](t *Table, need capability, f func(Service) (R, error)) (R, error) {
	if t.Copies {
		use := f
		f = func(copies Service) (R, error) {
			t.copies = &copyService{copies, t}
			return use(*t.copies)
		}
	}
	if t.Remote() {
		return withServer(t, f)
	}
	return WithLocalService(t, need, func(local *ops.Service) (R, error) { return f(local) })
}

// WithLocalService is WithService for a command that requires a database connection.
func WithLocalService[R any](t *Table, need capability, f func(*ops.Service) (R, error)) (r R, _ error) {
	src, err := t.OneSource()
	if err != nil {
		return r, err
	}
	return WithSourceService(t, src, need, f)
}

// WithSourceService connects to the table of src and calls f with its service.
func WithSourceService[R any](t *Table, src config.Source, need capability, f func(*ops.Service) (R, error)) (r R, _ error) {
	log := t.Logger(config.Log{Level: "warn"})
	st, err := t.Open(t.Ctx, src, log)
	absent := errors.Is(err, migrate.ErrMissing) && strings.HasSuffix(err.Error(), " does not exist") // a table that exists has its own advice
	if absent && !src.Secondary() {
		err = cmp.Or(t.RequireMapping(src), t.suggestTasks(src, err))
	}
	if err != nil {
		return r, err
	}
	inspects := slices.Equal(need.privileges, drivers.ToInspect) // too few for a replay
	local, err := drivers.NewService(t.Config, src, st, log, drivers.ServiceOptions{OptionalArchive: inspects, OpenDB: t.OpenDB})
	if err != nil {
		return r, err
	}
	defer local.Close()
	r, err = f(local.Service)
	return r, drivers.ExplainPrivileges(t.Ctx, src, need.privileges, err)
}

// suggestTasks replaces the advice to create the table of events, if --db names a database that has tasks.
func (t *Table) suggestTasks(src config.Source, missing error) error {
	if t.File != "" || src.IsTasks() || drivers.CheckTables(t.Ctx, src.TaskTable()) != nil {
		return missing
	}
	return outrider.WithHint(missing, "this database has only tasks; add --tasks to the command")
}

// WithAuditedStore calls f with the table's store, as an S, and with its service for the audit log.
func WithAuditedStore[S any](t *Table, need capability, f func(S, *ops.Service) (*output.Result, error)) (*output.Result, error) {
	return command.WithExitCode(WithLocalService(t, need, func(local *ops.Service) (*output.Result, error) {
		st, ok := local.Config().Store.(S)
		if !ok {
			return nil, need.unsupported
		}
		return f(st, local)
	}))
}

// Query calls one method of the table's service.
func Query[Request, R any](t *Table, method func(Service, context.Context, Request) (R, error), r Request) (R, error) {
	return command.WithExitCode(WithService(t, CanInspect, func(q Service) (R, error) {
		ctx, cancel := context.WithTimeout(t.Ctx, OpenTimeout)
		defer cancel()
		return method(q, ctx, r)
	}))
}

// ReadOverview returns the overview of one of NamedSources.
func (t *Table) ReadOverview(ctx context.Context, src config.Source) (ops.Overview, error) {
	if t.Remote() {
		return withServer(t, func(s Service) (ops.Overview, error) { return s.Overview(ctx) })
	}
	return WithSourceService(t, src, CanInspect, func(s *ops.Service) (ops.Overview, error) { return s.Overview(ctx) })
}

// WithInspector calls f with the store of src, without a service.
func (t *Table) WithInspector(src config.Source, f func(store.Inspector) error) error {
	st, err := t.Open(t.Ctx, src, t.Logger(config.Log{Level: "warn"}))
	if err != nil {
		return err
	}
	defer st.Close() //nolint:errcheck // it was only read
	return drivers.ExplainPrivileges(t.Ctx, src, CanInspect.privileges, f(st))
}
