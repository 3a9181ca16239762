package drivers

import (
	"cmp"
	"context"
	"database/sql"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/app/pgcdc"
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/store"
)

// CaptureAdmin returns an Admin for both modes. db must come from OpenDB or OpenExistingDB.
func CaptureAdmin(db *sql.DB, dialect outrider.Dialect) capture.Admin {
	return capture.Admin{DB: capture.DB{DB: db, Dialect: dialect}, Log: pgcdc.Mechanism{}}
}

// captureSetup compares the configuration with the installation. Package ops reports its health.
func (s sourceChecks) captureSetup(ctx context.Context) (findings []ops.Finding, _ error) {
	db, spec := capture.DB{DB: s.db, Dialect: s.source.Dialect()}, CaptureSpec(s.source)
	report := func(code string, err error) bool {
		if err != nil {
			findings = append(findings, ops.ErrorFinding(code, err))
		}
		return err != nil
	}
	relay := s.role(ctx) == grants.Relay
	if spec.Mode == capture.Log {
		if err := pgcdc.CheckServer(ctx, db); relay || !sqldb.IsDenied(err) {
			report("capture-unavailable", err)
		}
	}
	weaknesses, reviewErr := db.Review(ctx, spec)
	findings = append(findings, captureFindings(weaknesses)...)
	status, err := db.Verify(ctx, capture.Scope{SkipEvents: true})
	if err != nil || status == nil && report("capture-missing", status.Err()) {
		return findings, err
	}
	if report("capture-mismatch", cmp.Or(status.CheckSpec(spec), reviewErr)) || spec.Mode != capture.Log ||
		!relay || report("privileges-missing", pgcdc.CheckPrivileges(ctx, db)) {
		return findings, nil
	}
	// Package ops verifies the mapping that relays last used, which can differ from this one.
	configured, err := db.Verify(ctx, capture.Scope{Mapping: &spec.Mapping, SkipEvents: true})
	if err != nil {
		return findings, err
	}
	if configured != nil && configured.Problem != "" && configured.Problem != status.Problem {
		code := "capture-mismatch"
		if configured.Health == capture.Lost {
			code = "capture-lost"
		}
		report(code, configured.Err())
	}
	report("schema-incompatible", migrate.Check(ctx, s.db, migrate.Options{Dialect: db.Dialect, Set: migrate.Capture}))
	plan, err := db.PlanFor(ctx, spec, status)
	if report("capture-mismatch", err) {
		return findings, nil
	}
	risks, err := pgcdc.Diagnose(ctx, plan, status.Slot)
	return append(findings, captureFindings(risks)...), err
}

// captureSpec is the part of captureSetup that reads only outbox_capture.
func (s sourceChecks) captureSpec(ctx context.Context) ([]ops.Finding, error) {
	state, err := capture.DB{DB: s.db, Dialect: s.source.Dialect()}.State(ctx)
	if state == nil {
		return nil, err
	}
	if err := (&capture.Status{State: *state}).CheckSpec(CaptureSpec(s.source)); err != nil {
		return []ops.Finding{ops.ErrorFinding("capture-mismatch", err)}, nil
	}
	return nil, nil
}

func captureFindings(found []store.Finding) (findings []ops.Finding) {
	for _, f := range found {
		findings = append(findings, ops.Finding{Code: f.Code, Message: f.Message, Fix: f.Fix})
	}
	return findings
}

// CaptureSpec converts the configuration of a source that has capture.
func CaptureSpec(src config.Source) capture.Spec {
	t := src.Captured
	spec := capture.Spec{Mode: capture.Mode(src.Capture), Mapping: capture.Mapping{
		ID: t.ID, EventID: t.EventID, AggregateType: t.AggregateType, AggregateID: t.AggregateID, Type: t.Type, Key: t.Key,
		Payload: t.Payload, ContentType: t.ContentType, Headers: t.Headers, CreatedAt: t.CreatedAt, AvailableAt: t.AvailableAt,
		Zone: cmp.Or(t.Zone, "UTC"), Unit: cmp.Or(t.Unit, "ms"), Unordered: t.Unordered, Order: t.Order, TimestampZone: (*capture.TimestampZone)(t.TimestampZone),
	}}
	spec.Schema, spec.Table = rowstore.CutName(t.Name)
	for _, h := range t.HeaderColumns {
		name, column, _ := strings.Cut(h, "=")
		spec.HeaderColumns = append(spec.HeaderColumns, capture.HeaderColumn{Header: name, Column: cmp.Or(column, name)})
	}
	if t.Topic != "" {
		spec.HeaderColumns = append(spec.HeaderColumns, capture.HeaderColumn{Header: "topic", Column: t.Topic})
	}
	if o := src.CaptureOptions; o != nil {
		spec.Start, spec.Slot, spec.Publication, spec.MessagePrefixes = capture.Start(o.Start), o.Slot, o.Publication, o.MessagePrefixes
	}
	if src.Copies != nil {
		addCopySettings(&spec, src.Copies)
	}
	return spec
}
