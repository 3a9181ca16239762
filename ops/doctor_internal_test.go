package ops

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

func TestFindingCodesAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../docs/reference/doctor.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := strings.Count(string(page), "\n| `")
	for severity, codes := range findingCodes {
		rows -= len(codes)
		for _, code := range codes {
			if !strings.Contains(string(page), fmt.Sprintf("| `%s` | %s |", code, severity)) {
				t.Errorf("%s is not documented as %s", code, severity)
			}
		}
	}
	if rows > 0 {
		t.Errorf("%d documented codes do not exist", rows)
	}
}

func TestDoctorContinuesAfterFailedCheck(t *testing.T) {
	d := NewDoctor(ServiceConfig{Redact: strings.NewReplacer("hunter2", "x").Replace, Doctor: DoctorConfig{Checks: []Check{
		{"first", func(context.Context) ([]Finding, error) { return nil, errors.New("hunter2") }},
		FailedCheck("second", "read-only", errors.New("standby")),
	}}})
	r, err := d.Diagnose(t.Context(), DoctorRequest{})
	if err != nil || r.Status != SeverityCritical || len(r.Checked) != 1 || len(r.Findings) != 2 ||
		r.Findings[1].Code != "check-failed" || strings.Contains(r.Findings[1].Message, "hunter2") {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestDoctorRespectsBlackouts(t *testing.T) {
	office, err := ParseWindow(nil, "09:00", "18:00", "UTC")
	if err != nil {
		t.Fatal(err)
	}
	always, offPeak := Policy{}.withDefaults(), Policy{Blackouts: []Window{office}}.withDefaults()
	hour := func(h int) time.Time { return time.Date(2025, 1, 6, h, 0, 0, 0, time.UTC) }
	if !cleanupIsLate(always, hour(8), hour(19)) || cleanupIsLate(offPeak, hour(8), hour(19)) || !cleanupIsLate(offPeak, hour(8), hour(21)) {
		t.Error("only the time outside blackouts should make cleanup late")
	}
	day := Series{StepSeconds: 3600}
	for h := range 24 {
		rate := 20.0
		day.Points = append(day.Points, SeriesPoint{Time: hour(h), OutRate: &rate})
	}
	flat := cleanupLoadFindings(always, day)
	*day.Points[12].OutRate = 100
	if peak, covered := cleanupLoadFindings(always, day), cleanupLoadFindings(offPeak, day); len(peak) != 1 || len(flat)+len(covered) > 0 {
		t.Errorf("flat: %v, peak: %v, peak in a blackout: %v", flat, peak, covered)
	}
}
