package ops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/outrider-dev/outrider/store"
)

// usualMessageLimit is approximately the default limit of Kafka and NATS.
const usualMessageLimit = 1 << 20

func (d *Doctor) checkTable(ctx context.Context) ([]Finding, error) {
	diagnoser := d.cfg.optional.diagnoser
	if diagnoser == nil {
		return nil, nil
	}
	diagnosis, err := diagnoser.Diagnose(ctx)
	readOnly := d.cfg.Doctor.ReadOnlyRole != nil && d.cfg.Doctor.ReadOnlyRole(ctx)
	findings := slices.DeleteFunc(storeFindings(diagnosis.Findings), func(f Finding) bool {
		return f.Code == "privileges-missing" && (readOnly || !d.cfg.Doctor.RelayRole) || f.Code == "deliveries-unrecorded" && readOnly
	})
	destinations := d.cfg.Doctor.Destinations
	if len(destinations) == 0 && !d.cfg.Tasks {
		destinations = []DoctorDestination{{MaxBytes: usualMessageLimit}}
	}
	for _, dest := range destinations {
		if dest.MaxBytes > 0 && diagnosis.LargestBytes > dest.MaxBytes {
			findings = append(findings, Finding{Code: "payload-oversize", Destination: dest.Name,
				Message: fmt.Sprintf("the payload of row %s has %d bytes; the broker may accept only %d", diagnosis.LargestRow, diagnosis.LargestBytes, dest.MaxBytes),
				Fix:     "raise the broker's message size limit, or store large content elsewhere and send a reference"})
		}
	}
	return findings, err
}

func (d *Doctor) checkDelivery(ctx context.Context) ([]Finding, error) {
	inspector := d.cfg.optional.inspector
	if inspector == nil {
		return nil, nil
	}
	status, err := inspector.Status(ctx)
	if err != nil {
		return nil, err
	}
	findings := d.relayFindings(status)
	for _, dest := range status.Destinations {
		findings = append(findings, d.backlogFindings(dest)...)
	}
	checkAges := func(ctx context.Context) ([]Finding, error) { return d.checkAges(ctx, status) }
	for _, check := range []func(context.Context) ([]Finding, error){checkAges, d.checkBreakers, d.checkPauses} {
		found, failure := check(ctx)
		findings, err = append(findings, found...), errors.Join(err, failure)
	}
	causes, failure := d.service.CausesOf(ctx, status, CausesRequest{})
	findings, err = append(findings, causeFindings(causes)...), errors.Join(err, failure)
	for i, f := range findings {
		if f.Code == "sla-exceeded" {
			findings[i].Fix = lateFix(f.Destination, status, findings, err == nil)
		}
	}
	return findings, err
}

// relayFindings reports what no relay serves. Workers do not register, so their absence
// shows only in the age of the tasks.
func (d *Doctor) relayFindings(status store.Status) (findings []Finding) {
	const start = "start a relay with outrider run, or start the application that embeds it"
	running := slices.ContainsFunc(status.Relays, func(r store.RelayStatus) bool { return !r.Gone })
	waiting := slices.ContainsFunc(status.Destinations, func(s store.DestinationStatus) bool { return s.Pending.N+s.Publishing.N+s.Waiting.N > 0 })
	switch {
	case status.Workers || d.cfg.Tasks:
		return nil
	case !running && waiting:
		return []Finding{{Code: "relay-absent", Message: "no relay is running, and events are waiting", Fix: start}}
	case !running:
		return []Finding{{Code: "relay-stopped", Message: "no relay is running", Fix: start}}
	}
	for _, dest := range status.Destinations {
		if !slices.ContainsFunc(dest.Leases, store.LeaseStatus.Held) {
			findings = append(findings, Finding{Code: "destination-unserved", Destination: dest.Name,
				Message: "no running relay serves this destination, so its events are neither delivered nor cleaned up",
				Fix:     "add it to a relay's configuration, or remove it with outrider retire"})
		}
	}
	for _, dest := range d.cfg.Doctor.Destinations {
		if !slices.ContainsFunc(status.Destinations, func(s store.DestinationStatus) bool { return s.Name == dest.Name }) {
			findings = append(findings, Finding{Code: "destination-unserved", Destination: dest.Name,
				Message: "the destination is configured, but no relay has registered it", Fix: "restart or reload the relays with this configuration"})
		}
	}
	return findings
}

func (d *Doctor) backlogFindings(s store.DestinationStatus) (findings []Finding) {
	report := func(code string, count store.Count, what, fix string) {
		number := fmt.Sprint(count.N)
		if count.Estimate {
			number += " or more"
		}
		if count.N > 0 {
			findings = append(findings, Finding{Code: code, Destination: s.Name, Message: what + ": " + number, Fix: fix})
		}
	}
	report("failed-events", s.Failed, "FAILED rows", "find the cause, then redrive or discard them: outrider failures")
	report("rows-expired", s.Expired, "rows that are past expires_at and were not sent",
		"set a later deadline, or discard them: outrider discard --where state:expired --dry-run")
	report("stuck-publishing", s.Stuck, "rows claimed by a process that has stopped",
		"start a relay or worker to take them over; to see them: outrider list --state publishing")
	if s.OldestBlocked > DefaultMaxAge { // a key is also blocked during an ordinary retry
		report("keys-blocked", s.BlockedKeys, fmt.Sprintf("keys blocked for up to %v", s.OldestBlocked.Round(time.Second)),
			"repair the cause, or skip the first event of each key; to see the causes: outrider failures")
	}
	if dest, ok := d.configuredDestination(s.Name); ok && !dest.FromNow {
		report("events-excluded", s.Excluded, "events that were not sent because they are older than the destination",
			"set from: now if this is intended; otherwise follow the advice of: outrider status")
	}
	return findings
}

func (d *Doctor) checkAges(ctx context.Context, status store.Status) (findings []Finding, _ error) {
	report, err := d.service.SLAOf(ctx, status)
	for _, age := range report.Ages {
		if age.Breached {
			findings = append(findings, lateFinding(age))
		}
		if _, configured := d.configuredDestination(age.Destination); configured && age.Default {
			findings = append(findings, Finding{Code: "sla-unset", Destination: age.Destination,
				Message: fmt.Sprintf("no age limit is set, so %v applies; alerts on the number of events alone miss a small backlog that is old", DefaultMaxAge),
				Fix:     "set sla.max_age to the delay that the consumers tolerate, and alert on age; see docs/guides/monitoring.md"})
		}
	}
	return findings, err
}

func lateFinding(age SLAAge) Finding {
	what := "the oldest pending row"
	if age.Type != "" {
		what += " of type " + age.Type
	}
	return Finding{Code: "sla-exceeded", Destination: age.Destination,
		Message: fmt.Sprintf("%s has waited %v; the limit is %v", what, secondsToDuration(age.AgeSeconds).Round(time.Second), secondsToDuration(age.MaxAgeSeconds))}
}

func (d *Doctor) checkBreakers(ctx context.Context) (findings []Finding, _ error) {
	report, err := d.service.Breakers(ctx)
	for _, b := range report.Destinations {
		if b.Open > 0 {
			findings = append(findings, Finding{Code: "breaker-open", Destination: b.Destination,
				Message: fmt.Sprintf("%d of %d relays cannot deliver: %s", b.Open, b.Relays, b.Error),
				Fix:     "restore the destination or the relays' connection to it; delivery resumes automatically"})
		}
	}
	return findings, err
}
