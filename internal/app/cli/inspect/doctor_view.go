package inspect

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/ops"
)

// DoctorView is the output of doctor.
type DoctorView struct {
	Status  ops.Severity            `json:"status"`
	Sources []ops.DoctorReport      `json:"sources"`
	Tests   []ops.TestPublishResult `json:"test_publishes,omitempty"`
}

// add completes the commands in a report's fixes with the flags that select its source.
func (v *DoctorView) add(report ops.DoctorReport, flags string) {
	for i := range report.Findings {
		f := &report.Findings[i]
		f.Fix, f.Next = output.WithFlags(f.Fix, flags), strings.TrimPrefix(output.WithFlags(": "+f.Next, flags), ": ")
	}
	v.Sources = append(v.Sources, report)
	if report.Status.Compare(v.Status) > 0 {
		v.Status = report.Status
	}
}

func (v *DoctorView) count(severity ops.Severity) (n int) {
	for _, report := range v.Sources {
		for _, f := range report.Findings {
			if f.Severity == severity {
				n++
			}
		}
	}
	return n
}

func (v *DoctorView) summary() string {
	if v.Status == ops.SeverityOK {
		return "no problems found"
	}
	return fmt.Sprintf("%d critical, %s", v.count(ops.SeverityCritical), output.Plural(v.count(ops.SeverityWarning), "warning", "warnings"))
}

func (v *DoctorView) write(w io.Writer) {
	for _, report := range v.Sources {
		if report.Source != "" {
			fmt.Fprintln(w, output.Line(fmt.Sprintf("source %s, table %s (%s)", report.Source, report.Table, cmp.Or(report.Database, "not connected")), 300))
		}
		fmt.Fprintf(w, "checked: %s\n\n", output.Line(strings.Join(report.Checked, ", "), 1000))
		for _, f := range report.Findings {
			fmt.Fprintf(w, "%s\n  %s\n%s  fix: %s\n\n", findingTitle(f), output.Line(f.Message, 2000), errorLines(f), output.Line(f.Fix, 4000))
		}
	}
	for _, test := range v.Tests {
		if test.Delivered {
			fmt.Fprintln(w, output.Line(fmt.Sprintf("test message %s was delivered to %s %s", test.EventID, test.Destination, test.Target), 1000))
		}
	}
	fmt.Fprintln(w, v.summary())
}

func findingTitle(f ops.Finding) string {
	title := strings.ToUpper(string(f.Severity)) + " " + f.Code
	if f.Destination != "" {
		title += ", destination " + f.Destination
	}
	return output.Line(title, 300)
}

// printNagios prints a status line with performance data, and then a line for each finding.
// failure is the error that prevented the diagnosis, if any.
func (v *DoctorView) printNagios(t *selection.Table, failure error) error {
	const exitUnknown = 3
	text := func(s string) string { return strings.ReplaceAll(output.Line(s, 1000), "|", "/") } // | starts performance data
	if failure != nil {
		fmt.Fprintln(t.Out, "OUTRIDER UNKNOWN -", text(t.Redact(failure.Error())))
		return &command.ExitError{Code: exitUnknown}
	}
	var codes []string
	var details strings.Builder
	for _, report := range v.Sources {
		for _, f := range report.Findings {
			if f.Severity == v.Status && !slices.Contains(codes, f.Code) {
				codes = append(codes, f.Code)
			}
			fmt.Fprintln(&details, text(fmt.Sprintf("%s %s: %s; fix: %s", report.Source, findingTitle(f), f.Message, t.Advice(f.Fix))))
		}
	}
	fmt.Fprintf(t.Out, "OUTRIDER %s - %s | critical=%d warning=%d\n%s", strings.ToUpper(string(v.Status)),
		text(cmp.Or(strings.Join(codes, ", "), v.summary())), v.count(ops.SeverityCritical), v.count(ops.SeverityWarning), &details)
	return &command.ExitError{Code: slices.Index([]ops.Severity{ops.SeverityOK, ops.SeverityWarning, ops.SeverityCritical}, v.Status)}
}
