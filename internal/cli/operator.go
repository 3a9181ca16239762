package cli

import (
	"context"

	"github.com/outrider-dev/outrider/admin"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

type auditReason struct {
	Reason string `placeholder:"TEXT" help:"Reason for the audit log."`
}

type changeService interface {
	Retry(context.Context, ops.Actor, ops.ChangeRequest) (ops.ChangeResult, error)
	Skip(context.Context, ops.Actor, ops.ChangeRequest) (ops.ChangeResult, error)
}

// serviceOperator is a store.Operator whose changes go through a service, which
// audits them and applies the approval policy.
type serviceOperator struct {
	store.Inspector
	service changeService
	app     *app
	reason  string
	total   int  // see ops.ChangeRequest.Total
	warned  bool // that the reason was not recorded
	noted   bool // what a discard writes
}

func withOperator(a *app, s *selection, reason string, f func(*serviceOperator) error) error {
	return exitFor(withService(a, s, canOperate, func(service changeService) error {
		inspector, ok := inspectorOf(service)
		if !ok {
			return canOperate.unsupported
		}
		return f(&serviceOperator{Inspector: inspector, service: service, app: a, reason: reason})
	}))
}

func inspectorOf(service changeService) (store.Inspector, bool) {
	if local, ok := service.(*ops.Service); ok {
		inspector, ok := local.Config().Store.(store.Inspector)
		return inspector, ok
	}
	client, ok := service.(*admin.Client)
	return remoteInspector{client}, ok
}

func (o *serviceOperator) Retry(ctx context.Context, t store.Target) (int, error) {
	return o.changed(o.service.Retry(ctx, o.app.actor(), o.request(t)))
}

func (o *serviceOperator) Skip(ctx context.Context, t store.Target) (int, error) {
	return o.changed(o.service.Skip(ctx, o.app.actor(), o.request(t)))
}

func (o *serviceOperator) request(t store.Target) ops.ChangeRequest {
	return ops.ChangeRequest{ID: t.ID, Key: t.Key, Rows: t.Rows, Destination: t.Destination, Reason: o.reason, Total: o.total}
}

func (o *serviceOperator) changed(r ops.ChangeResult, err error) (int, error) {
	if r.Changed > 0 && !r.Audited && o.reason != "" && !o.warned {
		o.warned = true
		o.app.say("warning: the reason was not recorded; to create the audit log, run: %s", runnable("outrider migrate up --set ops", o.app.flags))
	}
	if r.Writes != "" && !o.noted {
		o.noted = true
		o.app.say("note: %s", r.Writes)
	}
	return r.Changed, err
}

// withAuditLog calls f with the source's store, as a T, and with its audit log.
func withAuditLog[T any](a *app, s *selection, need capability, f func(T, *ops.AuditLog) error) error {
	return exitFor(withService(a, s, need, func(service *ops.Service) error {
		t, ok := service.Config().Store.(T)
		if !ok {
			return need.unsupported
		}
		return f(t, service.AuditLog)
	}))
}
