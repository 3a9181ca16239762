package combined

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
)

// dueAfterBackoff matches 10 hours with 10% to 50% of jitter.
var dueAfterBackoff = regexp.MustCompile(`next attempt is due in 1[0-5]h`)

func TestTaskBackoff(t *testing.T) {
	t.Parallel()
	for _, v := range []variant{{tasks, "postgres", "jsonl", nil, ""}, {adopted, "mysql", "jsonl", nil, ""}} {
		t.Run(v.Kind+"/"+v.Dialect, func(t *testing.T) {
			t.Parallel()
			s := &scenario{deployment: newDeployment(t, v)}
			if v.Kind == adopted {
				s.settings.Kind = "jobs"
				s.writeConfigurations()
				s.grant(grants.Relay, grants.Operator, grants.Viewer)
			}
			s.startRelay()
			s.reloadBackoff("{base: 10h, cap: 20h}")
			s.db.enqueue(newEvent("lost-1"))
			testkit.Eventually(t, func() error {
				if waiting := s.get(access.Viewer, "/api/v1/events?where=state:waiting"); !strings.Contains(waiting, "lost-1") {
					return fmt.Errorf("the task does not wait: %s", waiting)
				}
				return nil
			})
			row := s.rowOf("lost-1")
			for _, report := range []string{s.run(grants.Viewer, "explain", row), s.get(access.Viewer, "/event?id="+row)} {
				if !dueAfterBackoff.MatchString(report) {
					t.Errorf("the report does not show the backoff:\n%s", report)
				}
			}
			if report := s.run(grants.Viewer, "show", row, "-o", "json"); !strings.Contains(report, "due_in_seconds") {
				t.Errorf("show omits the next attempt:\n%s", report)
			}

			s.webhook.repair()
			s.run(grants.Operator, "retry", row)
			testkit.Eventually(t, func() error {
				if received := s.webhook.ledger("/tasks"); received.count("lost-1", accepted) != 1 {
					return fmt.Errorf("retry did not end the backoff: %v", received)
				}
				return nil
			})
		})
	}
}

var backoffSetting = regexp.MustCompile(`backoff: \{.*\}`)

func (s *scenario) reloadBackoff(block string) {
	for _, role := range roles {
		name := string(role) + ".yaml"
		text, err := os.ReadFile(s.path(name))
		check(s.t, err)
		s.writeFile(name, backoffSetting.ReplaceAllString(string(text), "backoff: "+block))
	}
	s.remote(access.Admin, "reload").want(s.t, 0)
}
