package console

import (
	"context"

	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/ops"
)

func loadDoctor(ctx context.Context, v *view) (ops.DoctorReport, error) {
	s, err := v.Site.Service(ctx, v.Source, v.Tasks)
	if err != nil {
		return ops.DoctorReport{}, err
	}
	return web.Cached(ctx, s, s.Diagnose, ops.DoctorRequest{})
}

type audit struct {
	ops.AuditPage
	Table        string // the current table; the log covers all tables of the database
	Verification *ops.AuditVerification
}

func loadAudit(ctx context.Context, v *view) (audit, error) {
	s := v.service
	entries, err := web.Cached(ctx, s, s.ListAudit, ops.AuditRequest{
		Actor: v.Param("actor"), Action: v.Param("step"), Operation: v.Param("operation"), Since: v.Param("since"), Cursor: v.Param("cursor"),
	})
	if err != nil || v.Param("verify") == "" {
		return audit{entries, s.Config().Table, nil}, err
	}
	verification, err := web.Cached(ctx, s, s.VerifyAudit, ops.VerifyAuditRequest{})
	return audit{entries, s.Config().Table, &verification}, err
}

type permission struct {
	Action, Requires string
	Allowed          bool
}

func loadPermissions(_ context.Context, v *view) ([]permission, error) {
	all := []permission{
		{"View pages", "viewer", true},
		{"View payloads and headers", "payload permission", v.Caller.Payloads},
		{"Redrive, discard, restore and replay", "operator", v.Caller.Can("operator")},
		{"Edit a payload or reroute", "operator and payload permission", v.Caller.Can("operator") && v.Caller.Payloads},
	}
	for _, a := range actions() {
		all = append(all, permission{a.Title, string(a.Role), v.Caller.Can(a.Role)})
	}
	return all, nil
}
