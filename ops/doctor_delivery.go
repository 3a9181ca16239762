package ops

import (
	"context"
	"fmt"
	"slices"
)

// usualMessageLimit is approximately the default limit of Kafka and NATS.
const usualMessageLimit = 1 << 20

func (d *Doctor) checkTable(ctx context.Context) ([]Finding, error) {
	diagnosis, err := d.cfg.store.Diagnose(ctx)
	readOnly := d.cfg.Doctor.ReadOnlyRole != nil && d.cfg.Doctor.ReadOnlyRole(ctx)
	findings := slices.DeleteFunc(d.cfg.tableFindings(ctx, diagnosis), func(f Finding) bool {
		return f.Code == "privileges-missing" && (readOnly || !d.cfg.Doctor.RelayRole) || f.Code == "deliveries-unrecorded" && readOnly
	})
	for i, f := range findings {
		if f.Code == "failed-rows-deleted" && d.cfg.mapped() { // it blocks no key, and can be an intended erasure
			findings[i].Severity = SeverityWarning
		}
	}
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

// checkDelivery reports the diagnosis, and the destinations that have no SLA.
func (d *Doctor) checkDelivery(ctx context.Context) ([]Finding, error) {
	o, err := d.service.overview(ctx)
	if err != nil {
		return nil, err
	}
	findings := o.allReasons()
	if err = o.incomplete(); err != nil { // the caller reports it
		findings = slices.DeleteFunc(findings, func(f Finding) bool { return f.Code == "check-failed" })
	}
	for _, age := range o.SLA.Ages {
		if _, configured := d.configuredDestination(age.Destination); configured && age.Default {
			findings = append(findings, Finding{Code: "sla-unset", Destination: age.Destination,
				Message: fmt.Sprintf("no age limit is set, so %v applies; alerts on the number of events alone miss a small backlog that is old", DefaultMaxAge),
				Fix:     "set sla.max_age to the delay that the consumers tolerate, and alert on age; see docs/guides/monitoring.md"})
		}
	}
	return findings, err
}
