package ops

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
	"github.com/outrider-dev/outrider/internal/sqldb/dbcheck"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/store"
)

const (
	doctorCheckTimeout = 20 * time.Second
	doctorTimeout      = 50 * time.Second
)

// DoctorConfig gives a Doctor what it cannot learn from the database.
type DoctorConfig struct {
	// Destinations are those that relays should serve.
	Destinations []DoctorDestination
	// RelayRole reports that the connections are those of a relay or worker, so that
	// missing write privileges are a fault.
	RelayRole bool
	// ReadOnlyRole, if set, reports whether the connections are those of a viewer. The
	// table check then omits its findings about write privileges, regardless of RelayRole.
	ReadOnlyRole func(context.Context) bool
	// DeletesDelivered reports that rows are deleted on delivery, and need no retention.
	DeletesDelivered bool
	// ApplicationPublishes reports that the application sends some rows itself, and marks them as published.
	ApplicationPublishes bool
	// MaskErrors omits from all findings the database's error about a row, which can quote the row.
	// Otherwise, only a context with masking rules omits it; see WithMask.
	// It also omits the responses of task handlers, unless the context masks them.
	MaskErrors bool
	// Schemas are the PostgreSQL schemas of the configured sources, which are not reported as unserved.
	Schemas []string
	// CheckCapture, if set, compares the installed capture with the configuration. Status also reports its findings.
	CheckCapture func(context.Context) ([]Finding, error)
	// Checks run after the built-in checks.
	Checks []Check
}

// Check is one step of a diagnosis.
type Check struct {
	Name string
	// Run must not change anything. A finding without a severity gets that of its code,
	// or SeverityWarning if the code is unknown. An error is reported as "check-failed".
	Run func(context.Context) ([]Finding, error)
}

// Doctor searches for faults and risks in a table, its database and its destinations.
// It is part of a Service.
type Doctor struct {
	cfg     ServiceConfig
	service *Service // nil if the store is unavailable
}

// NewDoctor returns a Doctor for a table whose store cannot be opened. It checks the
// destinations, c.Doctor.Checks and, unless c.DB is nil, the database server.
func NewDoctor(c ServiceConfig) *Doctor { return &Doctor{cfg: c.withDefaults()} }

// Diagnose runs all checks, within a minute. It changes no event and sends no message.
// A check that fails becomes a finding, so the only errors are ErrInvalid and that of ctx.
func (d *Doctor) Diagnose(ctx context.Context, req DoctorRequest) (DoctorReport, error) {
	ignored, err := parseFindingCodes(req.Ignore)
	if err != nil {
		return DoctorReport{}, err
	}
	report := DoctorReport{Source: d.cfg.Source, Table: d.cfg.Table, Status: SeverityOK, Findings: []Finding{}, Checked: []string{}}
	var results []checkResult
	report.Database, results = d.runChecks(ctx)
	var findings []Finding
	for _, result := range results {
		if result.completed {
			report.Checked = append(report.Checked, result.name)
		}
		for _, f := range result.findings {
			f = f.completed()
			f.Message, f.Fix = d.cfg.Redact(f.Message), d.cfg.Redact(f.Fix)
			repeated := func(o Finding) bool {
				return o.Code == f.Code && o.Destination == f.Destination && o.Message == f.Message
			}
			if !slices.Contains(ignored, f.Code) && !slices.ContainsFunc(findings, repeated) {
				findings = append(findings, f)
			}
		}
	}
	findings = omitUnfounded(findings)
	for _, f := range findings {
		explains := func(o Finding) bool { return o.Destination == f.Destination && o.Severity == SeverityCritical }
		if f.Code == "delivery-failing" && slices.ContainsFunc(findings, explains) {
			f.Severity = SeverityCritical // so that it precedes its symptoms
		}
		report.Add(f)
	}
	return report, ctx.Err()
}

// runChecks checks the destinations concurrently, but sends the database one query at a time.
func (d *Doctor) runChecks(ctx context.Context) (version string, results []checkResult) {
	ctx, cancel := context.WithTimeout(ctx, ctxtime.TotalLimit(doctorTimeout))
	defer cancel()
	destinations := make([]checkResult, len(d.cfg.Doctor.Destinations))
	var wg sync.WaitGroup
	for i, dest := range d.cfg.Doctor.Destinations {
		wg.Go(func() { destinations[i] = Check{"destination " + dest.Name, dest.check}.result(ctx) })
	}
	run := func(ctx context.Context) error {
		var checks []Check
		version, checks = d.databaseChecks(ctx)
		for _, check := range checks {
			if result := check.result(ctx); !errors.Is(ctx.Err(), context.Canceled) {
				results = append(results, result)
			}
		}
		return nil
	}
	if err := d.cfg.server().Guard(ctx, d.cfg.Table, run); err != nil {
		results = append(results, checkResult{findings: []Finding{ErrorFinding("database-unreachable", err)}})
	}
	wg.Wait()
	return version, append(results, destinations...)
}

// databaseChecks connects, and returns the checks that can run.
func (d *Doctor) databaseChecks(ctx context.Context) (version string, checks []Check) {
	if d.cfg.DB == nil {
		return "", d.cfg.Doctor.Checks
	}
	ctx, cancel := context.WithTimeout(ctx, ctxtime.TotalLimit(doctorCheckTimeout))
	defer cancel()
	server := d.cfg.server()
	version, err := server.Version(ctx)
	if err != nil {
		return "", []Check{FailedCheck("connection", "database-unreachable", err)}
	}
	checks = []Check{{"server", func(ctx context.Context) ([]Finding, error) {
		found, err := server.Check(ctx)
		return storeFindings(found), err
	}}}
	if d.service != nil {
		checks = append(checks, Check{"table", d.checkTable}, Check{"delivery", d.checkDelivery}, Check{"retention", d.checkRetention})
		checks = append(checks, d.captureChecks(ctx)...)
	} else if d.cfg.Table == "inbox_events" && d.cfg.Retention != nil {
		checks = append(checks, Check{"retention", d.checkInboxCleanup})
	}
	return version, append(checks, d.cfg.Doctor.Checks...)
}

type checkResult struct {
	name      string
	findings  []Finding
	completed bool
}

func (c Check) result(ctx context.Context) checkResult {
	ctx, cancel := context.WithTimeout(ctx, ctxtime.TotalLimit(doctorCheckTimeout))
	defer cancel()
	findings, err := c.Run(ctx)
	if sqldb.IsDenied(err) && outrider.Hint(err) == "" {
		err = outrider.WithHint(err, "grant this role SELECT on the table; see docs/guides/privileges.md")
	}
	if err != nil {
		f := ErrorFinding("check-failed", wrap("the "+c.Name+" check is incomplete", err))
		if errors.Is(err, context.DeadlineExceeded) { // what it waited for can also delay the relays
			f.Severity = SeverityCritical
		}
		findings = append(findings, f)
	}
	return checkResult{c.Name, findings, err == nil}
}

// FailedCheck returns a Check that reports an error that is already known.
func FailedCheck(name, code string, err error) Check {
	return Check{name, func(context.Context) ([]Finding, error) { return []Finding{ErrorFinding(code, err)}, nil }}
}

// ErrorFinding describes an error. The fix is its hint (outrider.Hint). An error that reports
// a locked table or a server that does not respond keeps its own code.
func ErrorFinding(code string, err error) Finding {
	if obstacle, ok := errors.AsType[*dbcheck.Obstacle](err); ok {
		code = obstacle.Code
	}
	return Finding{Code: code, Message: err.Error(), Fix: outrider.Hint(err)}
}

// tableFindings begins each message with the database's error, unless masking applies.
func (c ServiceConfig) tableFindings(ctx context.Context, d store.Diagnosis) []Finding {
	findings := storeFindings(d.Findings)
	for i, f := range d.Findings {
		if f.Cause != "" && !c.masksErrors(ctx) {
			message := strings.Join(strings.Fields(c.Redact(f.Cause+"; "+f.Message)), " ")
			findings[i].Message, findings[i].Summary = message, message
		}
	}
	return findings
}

// masksErrors reports whether findings must omit the database's error about a row.
func (c ServiceConfig) masksErrors(ctx context.Context) bool {
	return c.Doctor.MaskErrors || maskOf(ctx).hasRules()
}

func storeFindings(found []store.Finding) (findings []Finding) {
	for _, f := range found {
		findings = append(findings, Finding{Code: f.Code, Message: f.Message, Fix: f.Fix})
	}
	return findings
}

// completed fills in the severity and the fix of the finding's code.
func (f Finding) completed() Finding {
	f.Severity = cmp.Or(f.Severity, FindingSeverity(f.Code), SeverityWarning)
	f.Message = strings.Join(strings.Fields(f.Message), " ")
	f.Fix = cmp.Or(f.Fix, "see "+f.Code+" in docs/reference/doctor.md")
	return f
}

// Add inserts a finding in order of severity, and then cause before symptom. It updates the status.
func (r *DoctorReport) Add(f Finding) {
	r.Findings = append(r.Findings, f.completed())
	rank := func(f Finding) int {
		if !slices.Contains(reasonOrder, f.Code) {
			return len(reasonOrder)
		}
		return reasonRank(f.Code)
	}
	slices.SortStableFunc(r.Findings, func(a, b Finding) int { return cmp.Or(b.Severity.Compare(a.Severity), rank(a)-rank(b)) })
	if worst := r.Findings[0].Severity; worst != SeverityInfo {
		r.Status = worst
	}
}

// Compare returns a positive number if s is more severe than other, a negative number
// if it is less severe, and otherwise 0.
func (s Severity) Compare(other Severity) int {
	order := []Severity{SeverityOK, SeverityInfo, SeverityWarning, SeverityCritical}
	return slices.Index(order, s) - slices.Index(order, other)
}
