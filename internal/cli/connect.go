package cli

import (
	"context"
	"errors"
	"slices"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/drivers"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// capability is what a command requires of a store and of the database role.
type capability struct {
	privileges  drivers.Privileges
	unsupported error // returned if the store lacks the interface
}

// The capabilities that commands require.
var (
	canInspect = capability{drivers.ToInspect, errors.New("this source does not support inspection")}
	canOperate = capability{drivers.ToAct, errors.New("this source does not support retry or skip")}
	canRetire  = capability{drivers.ToRetire, outrider.WithHint(errors.New("this source does not support retire"),
		"this table records one destination in its rows; to rename it, see docs/guides/routing.md")}
	canRebase = capability{drivers.ToInspect, outrider.WithHint(errors.New("this source does not support rebase"),
		"only Outrider's own tables on PostgreSQL and MySQL's stream layout store positions that a restore can invalidate; other sources need no rebase after a restore")}
	canNote          = capability{drivers.ToAct, errors.New("this source does not support notes")}
	canPause         = capability{drivers.ToPause, errors.New("this source does not support pausing")}
	canReadAudit     = capability{drivers.ToReadAudit, errors.New("this source has no audit log")}
	canRunOperations = capability{drivers.ToOperate, errors.New("this source does not support bulk operations")}
)

// withService calls f with the service of the table.
func withService[R any](t *selectedTable, need capability, f func(service) (R, error)) (R, error) {
	if t.Copies {
		use := f
		f = func(copies service) (R, error) {
			t.copies = &copyService{copies, t}
			return use(*t.copies)
		}
	}
	if t.remote() {
		return withServer(t, f)
	}
	return withLocalService(t, need, func(local *ops.Service) (R, error) { return f(local) })
}

// withLocalService is withService for a command that requires a database connection.
func withLocalService[R any](t *selectedTable, need capability, f func(*ops.Service) (R, error)) (r R, _ error) {
	src, err := t.oneSource()
	if err != nil {
		return r, err
	}
	return withSourceService(t, src, need, f)
}

// withSourceService connects to the table of src and calls f with its service.
func withSourceService[R any](t *selectedTable, src config.Source, need capability, f func(*ops.Service) (R, error)) (r R, _ error) {
	log := t.logger(config.Log{Level: "warn"})
	st, err := t.open(t.ctx, src, log)
	if err != nil {
		return r, err
	}
	newService := drivers.NewService
	if slices.Equal(need.privileges, drivers.ToInspect) { // too few for a replay
		newService = drivers.NewInspectionService
	}
	local, err := newService(t.config, src, st, log)
	if err != nil {
		return r, err
	}
	defer local.Close()
	if _, ok := st.(store.Inspector); !ok {
		return r, need.unsupported
	}
	r, err = f(local.Service)
	return r, drivers.ExplainPrivileges(t.ctx, src, need.privileges, err)
}

// withAuditedStore calls f with the table's store, as an S, and with its service for the audit log.
func withAuditedStore[S any](t *selectedTable, need capability, f func(S, *ops.Service) (*result, error)) (*result, error) {
	return withExitCode(withLocalService(t, need, func(local *ops.Service) (*result, error) {
		st, ok := local.Config().Store.(S)
		if !ok {
			return nil, need.unsupported
		}
		return f(st, local)
	}))
}

// runQuery calls one method of the table's service.
func runQuery[Request, R any](t *selectedTable, method func(service, context.Context, Request) (R, error), r Request) (R, error) {
	return withExitCode(withService(t, canInspect, func(q service) (R, error) {
		ctx, cancel := context.WithTimeout(t.ctx, openTimeout)
		defer cancel()
		return method(q, ctx, r)
	}))
}

// readOverview returns the overview of one of namedSources.
func (t *selectedTable) readOverview(ctx context.Context, src config.Source) (ops.Overview, error) {
	if t.remote() {
		return withServer(t, func(s service) (ops.Overview, error) { return s.Overview(ctx) })
	}
	return withSourceService(t, src, canInspect, func(s *ops.Service) (ops.Overview, error) { return s.Overview(ctx) })
}

// withInspector calls f with the store of src, without a service.
func (t *selectedTable) withInspector(src config.Source, f func(store.Inspector) error) error {
	st, err := t.open(t.ctx, src, t.logger(config.Log{Level: "warn"}))
	if err != nil {
		return err
	}
	defer st.Close() //nolint:errcheck // it was only read
	inspector, ok := st.(store.Inspector)
	if !ok {
		return canInspect.unsupported
	}
	return drivers.ExplainPrivileges(t.ctx, src, canInspect.privileges, f(inspector))
}
