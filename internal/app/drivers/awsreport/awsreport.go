// Package awsreport has the findings that doctor reports for both SQS and SNS.
package awsreport

import (
	"fmt"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/ops"
)

// Report collects doctor's findings about the queues or topics of a destination.
type Report struct {
	destination, noun string
	// action is the IAM action that reads the attributes of a target.
	action   string
	Findings []ops.Finding
}

// New begins with the targets that were not examined. err is that of the sink's Describe,
// whose cause the finding destination-unavailable reports.
func New(d config.Destination, noun, action string, err error) *Report {
	r := &Report{destination: d.Name, noun: noun, action: action}
	if err != nil {
		r.Add("destination-unverified", "", "at least one "+noun+" could not be examined", "see the finding destination-unavailable")
	}
	for _, rule := range d.Rules() {
		if _, constant := rule.To.Constant(); !constant {
			r.Add("destination-unverified", "", fmt.Sprintf("the %ss named by %s depend on the event, and were not checked", noun, rule.To),
				"make sure that each one exists, and that the IAM policy covers it")
		}
	}
	return r
}

// Add appends a finding about the destination.
func (r *Report) Add(code string, severity ops.Severity, message, fix string) {
	r.Findings = append(r.Findings, ops.Finding{Code: code, Severity: severity, Destination: r.destination, Message: message, Fix: fix})
}

// Describe adds the findings about one queue or topic. denied is set if its attributes could not be read.
func (r *Report) Describe(name string, fifo bool, denied error) {
	if denied != nil {
		r.Add("destination-unverified", "", fmt.Sprintf("%s %s was not examined, because the credentials lack %s", r.noun, name, r.action),
			"allow that action, or send a test message: outrider doctor --test-publish "+r.destination)
	}
	if !fifo { // a standard target is a common and deliberate choice, so it does not affect doctor's status
		r.Add("destination-unordered", ops.SeverityInfo, fmt.Sprintf("%s is a standard %s, so consumers can receive the events of a key out of order or twice", name, r.noun),
			"use a FIFO "+r.noun+" if consumers need the order")
	}
}
