package combined

import (
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
)

// A handler holds its type for an hour, with an error that quotes personal data. The hold outlasts a reload, until an operator ends it.
func TestHandlerHoldsItsType(t *testing.T) {
	t.Parallel()
	for _, v := range testkit.Variants(t, variant{adopted, "mysql", "jsonl", nil, ""}, variant{tasks, "postgres", "jsonl", nil, ""}) {
		t.Run(v.Kind+"/"+v.Dialect, func(t *testing.T) {
			t.Parallel()
			s := &scenario{deployment: newDeployment(t, v)}
			if v.Kind == adopted {
				s.settings.Kind = "jobs"
				s.writeConfigurations()
				s.grant(grants.Relay, grants.Operator, grants.Viewer)
			}
			s.startRelay()
			s.db.enqueue(newEvent("limited-1"))
			testkit.Until(t, "the type is held", func() bool { return strings.Contains(s.get(access.Viewer, "/api/v1/status"), "held_types") })

			s.remote(access.Admin, "reload").want(t, 0)
			s.db.enqueue(newEvent("sound-1"))
			for _, path := range []string{"/", "/failures", "/api/v1/status", "/api/v1/failures", "/api/v1/doctor"} {
				for _, role := range []access.Role{access.Viewer, access.Admin} {
					if report := s.get(role, path); strings.Contains(report, email) {
						t.Errorf("%s shows a masked value to the role %s:\n%s", path, role, report)
					}
				}
			}
			if strings.Contains(s.relayLog(), email) {
				t.Error("the worker's log has personal data")
			}
			if received := s.webhook.ledger("/tasks"); len(received) != 1 {
				t.Fatalf("the endpoint was called during the hold: %v", received)
			}

			s.webhook.repair()
			s.run(grants.Operator, "retry", s.rowOf("limited-1"))
			testkit.Eventually(t, func() error {
				if received := s.webhook.ledger("/tasks"); received.count("limited-1", accepted) != 1 || received.count("sound-1", accepted) != 1 {
					return fmt.Errorf("retry did not end the hold: %v", received)
				}
				return nil
			})
		})
	}
}
