package daemon

import (
	"context"
	"fmt"
	"slices"

	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/store"
)

// registeredNameCheck compares the destination of a store that serves only one with the
// configuration. A relay does not start if they differ, for example after a rename.
func registeredNameCheck(inspector store.Inspector, configured []ops.DoctorDestination) ops.Check {
	return ops.Check{Name: "destination name", Run: func(ctx context.Context) (findings []ops.Finding, _ error) {
		status, err := inspector.Status(ctx)
		for _, registered := range status.Destinations {
			isConfigured := slices.ContainsFunc(configured, func(d ops.DoctorDestination) bool { return d.Name == registered.Name })
			if len(registered.Leases) > 0 && !isConfigured {
				findings = append(findings, ops.Finding{Code: "config-invalid", Destination: configured[0].Name,
					Message: fmt.Sprintf("the table serves only the destination %q, so a relay with this configuration does not start", registered.Name),
					Fix:     "use that name in the configuration; to rename the destination instead, run the statement that outrider run prints"})
			}
		}
		return findings, err
	}}
}
