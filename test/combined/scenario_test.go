package combined

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/testkit"
)

const exitAwaitingApproval = 5

// incompleteCheck matches the codes of doctor's findings that say that something is not known.
var incompleteCheck = regexp.MustCompile(`check-failed|-(unverified|unrecorded|unconfirmed|unknown)`)

func TestScenario(t *testing.T) {
	t.Parallel()
	for _, v := range variants {
		t.Run(v.Kind+"/"+v.Dialect, func(t *testing.T) {
			t.Parallel()
			if v.Dialect != map[string]string{native: "postgres", adopted: "postgres", logCapture: "postgres", tasks: "mysql"}[v.Kind] {
				testkit.FullOnly(t, "the scenario")
			}
			runScenario(t, v)
		})
	}
}

func runScenario(t *testing.T, v variant, options ...func(*deployment)) {
	t.Helper()
	(&scenario{deployment: newDeployment(t, v, options...), want: states{}}).runSteps()
}

func (s *scenario) runSteps() {
	s.startPaused()
	s.fail()
	s.hidePersonalData()
	s.correctFilter()
	s.pauseRunningRelay()
	s.discard()
	s.redrive()
	s.cleanUp()
	s.replayFromArchive()
	s.selectRows()
	s.discardExpired()
	s.rejectCompletion()
	s.correctExpression()
	s.checkHealth()
}

// scenario has one method for each step. Each step leaves want as the events' present states.
type scenario struct {
	*deployment
	want states
	// commitsLate makes most events commit after an event with a higher ID.
	commitsLate bool
}

// enqueue adds an event that must reach a state.
func (s *scenario) enqueue(e event, state string) {
	if s.isLate(e) {
		s.enqueueLate(e)
	} else {
		s.db.enqueue(e)
	}
	s.want[e.ref] = state
}

// wantReceipts checks how often the webhook accepted an event.
func (s *scenario) wantReceipts(ref string, want int) {
	s.t.Helper()
	if got := s.ledgerOf("orders").count(ref, accepted); got != want {
		s.t.Fatalf("the webhook accepted %s %d times, want %d", ref, got, want)
	}
}

// preview returns the token of an operation that must select a number of events.
func (s *scenario) preview(events int, args ...string) string {
	s.t.Helper()
	output := s.remote(access.Operator, append(args, "--destination", "orders", "--dry-run", "-o", "json")...).want(s.t, 0)
	preview := decode[struct {
		Token  string
		Events int
	}](s.t, output)
	if preview.Events != events || strings.Contains(output, email) {
		s.t.Fatalf("want %d events and no personal data in the preview of %v:\n%s", events, args, output)
	}
	return preview.Token
}

// perform previews an operation, and runs it as the database role operator.
func (s *scenario) perform(events int, verb string, args ...string) {
	s.t.Helper()
	s.run(grants.Operator, verb, "--token", s.preview(events, append([]string{verb}, args...)...), "--reason", "repaired")
}

// startPaused pauses the webhook before any relay has run.
func (s *scenario) startPaused() {
	s.run(grants.Operator, "pause", "orders", "--reason", "first start")
	s.enqueue(newEvent("plain-1"), "PENDING")
	s.startRelay()
	s.finishFirstCleanup()
	s.expect(s.want)
	s.wantReceipts("plain-1", 0)

	s.remote(access.Operator, "resume", "orders").want(s.t, 0)
	s.want["plain-1"] = "PUBLISHED"
	s.expect(s.want)
	s.wantReceipts("plain-1", 1)
}

// finishFirstCleanup performs the run that is due on a new database. A relay that tried it before
// its destinations had joined would otherwise try again during a later step, and delete that step's events.
func (s *scenario) finishFirstCleanup() { testkit.Eventually(s.t, s.runCleanup) }

func (s *scenario) runCleanup() error {
	if r := s.local(grants.Operator, "cleanup", "run"); r.code != 0 {
		return errors.New(r.String())
	}
	return nil
}

// fail enqueues one event for each way in which an event is not delivered.
func (s *scenario) fail() {
	s.enqueue(newEvent("rejected-1"), "FAILED")
	s.enqueue(newEvent("rejected-2"), "FAILED")
	s.enqueue(newEvent("lost-1"), "FAILED")
	omitted := event{ref: "omitted-1", key: "omitted-1", eventType: shipped}
	if s.settings.Kind == tasks {
		s.enqueue(omitted, "PENDING") // no worker runs its type
	} else {
		s.enqueue(omitted, "EXCLUDED") // the mistyped match filters it out
		s.enqueue(event{ref: "blocked-1", key: "rejected-1", eventType: placed}, "PENDING")
		s.enqueue(event{ref: "invalid-1", key: "invalid-1", eventType: placed, total: `"many"`}, "FAILED")
	}
	s.expect(s.want)
	if s.settings.Kind != tasks && s.webhook.ledger("/dead-letters").count("rejected-1", accepted) != 1 {
		s.t.Errorf("dead letters: %v", s.webhook.ledger("/dead-letters"))
	}
}

// hidePersonalData reads every report while the stored errors quote a payload.
func (s *scenario) hidePersonalData() {
	defer s.db.suspendDelay()()
	if output := s.run(grants.Viewer, "failures"); !strings.Contains(output, "422") {
		s.t.Fatalf("failures omits the rejection:\n%s", output)
	}
	row := s.rowOf("rejected-1")
	paths := []string{"/", "/events", "/event?id=" + row, "/failures", "/keys", "/destinations", "/relays", "/doctor", "/audit"}
	for _, route := range []string{"status", "events", "rows", "events/" + row, "events/" + row + "/explanation",
		"events/" + row + "/trace", "failures", "blocked-keys", "doctor", "destinations/breakers", "audit"} {
		paths = append(paths, "/api/v1/"+route)
	}
	for _, role := range []access.Role{access.Viewer, access.Admin} {
		for _, path := range paths {
			if strings.Contains(s.get(role, path), email) {
				s.t.Errorf("%s shows a masked value to the role %s", path, role)
			}
		}
	}
}

func (s *scenario) rowOf(ref string) string {
	listed := s.list()
	return listed[slices.IndexFunc(listed, func(a account) bool { return a.Ref == ref })].Row
}

// correctFilter reloads a configuration that includes the omitted type. The reports on the event
// that was filtered out must not change, and a replay must be able to select it.
func (s *scenario) correctFilter() {
	s.settings.Corrected = true
	s.writeConfigurations()
	s.remote(access.Admin, "reload").want(s.t, 0)
	s.checked = nil
	s.enqueue(event{ref: "included-1", key: "included-1", eventType: shipped}, "PUBLISHED")
	if s.settings.Kind != tasks {
		s.expect(s.want)
		s.wantReceipts("omitted-1", 0)
		s.perform(1, "replay", "--where", "delivery:filtered type:"+shipped)
	}
	s.want["omitted-1"] = "PUBLISHED"
	s.expect(s.want)
	s.wantReceipts("included-1", 1)
	s.wantReceipts("omitted-1", 1)
}

// pauseRunningRelay checks that nothing is sent once pause has reported success.
func (s *scenario) pauseRunningRelay() {
	awaitPause(s.t, func() string {
		return s.remote(access.Operator, "pause", "orders", "--reason", "maintenance").want(s.t, 0)
	})
	s.enqueue(newEvent("plain-2"), "PENDING")
	s.expect(s.want)
	s.wantReceipts("plain-2", 0)

	s.run(grants.Operator, "resume", "orders")
	s.want["plain-2"] = "PUBLISHED"
	s.expect(s.want)
}

// discard removes the events that must never be sent, with a second person's approval.
func (s *scenario) discard() {
	refs := []string{"rejected-2"}
	if s.settings.Kind != tasks {
		refs = append(refs, "invalid-1")
	}
	token := s.preview(len(refs), "discard", "--where", "aggregate_id:"+strings.Join(refs, ","))
	s.remote(access.Operator, "discard", "--token", token, "--reason", "bad data").want(s.t, exitAwaitingApproval)
	s.remote(access.Approver, "ops", "approve", token).want(s.t, 0)
	for _, ref := range refs {
		s.want[ref] = "DISCARDED"
	}
	s.expect(s.want)
}

// redrive sends the FAILED events, which must arrive before the event that one of them blocks.
func (s *scenario) redrive() {
	s.webhook.repair()
	s.perform(2, "redrive", "--all")
	for ref, state := range s.want {
		if state != "DISCARDED" {
			s.want[ref] = "PUBLISHED"
		}
	}
	s.expect(s.want)
	arrival := func(ref string) int {
		return slices.IndexFunc(s.ledgerOf("orders"), func(r receipt) bool { return r.ref == ref && r.response == accepted })
	}
	if s.settings.Kind != tasks && arrival("blocked-1") < arrival("rejected-1") {
		s.t.Errorf("the events of one key arrived out of order: %v", s.ledgerOf("orders"))
	}
}

// cleanUp archives and deletes all events. The archive must have a true account of each.
func (s *scenario) cleanUp() {
	testkit.Eventually(s.t, func() error {
		if err := s.runCleanup(); err != nil {
			return err
		}
		if left := s.list(); len(left) > 0 {
			return fmt.Errorf("cleanup left %+v", left)
		}
		return nil
	})
	s.run(grants.Operator, "archive", "verify")
	archived := s.run(grants.Operator, "archive", "restore", "--all")
	got := states{}
	for line := range strings.Lines(archived) {
		e := decode[archivedEvent](s.t, line)
		for _, a := range e.accounts() {
			if isMain(a.Destination) {
				got[a.Ref] = a.State
			}
			if err := s.contradiction(a); err != nil {
				s.t.Errorf("in the archive: %v", err)
			}
		}
	}
	if !maps.Equal(got, s.want) {
		s.t.Errorf("the archive has the states %v, want %v:\n%s", got, s.want, archived)
	}
	s.want = states{}
	s.expect(s.want)
}

// replayFromArchive sends one event again, with its original ID and to the webhook only.
func (s *scenario) replayFromArchive() {
	s.perform(1, "replay", "--from-archive", "--where", "aggregate_id:plain-1")
	s.want["plain-1"] = "PUBLISHED"
	s.expect(s.want)
	s.wantReceipts("plain-1", 2)
	for _, ref := range []string{"rejected-2", "invalid-1"} {
		s.wantReceipts(ref, 0)
	}
	for destination := range s.copies {
		if got := s.ledgerOf(destination).count("plain-1", accepted); got != 1 {
			s.t.Errorf("%s received plain-1 %d times, want once", destination, got)
		}
	}
}

// checkHealth covers the features that the other steps do not observe.
func (s *scenario) checkHealth() {
	s.run(grants.Viewer, "audit", "verify")
	if audit := s.run(grants.Viewer, "audit", "list", "-o", "json"); strings.Contains(audit, email) {
		s.t.Errorf("the audit log has personal data:\n%s", audit)
	}
	if strings.Contains(s.relayLog(), email) {
		s.t.Error("the relay's log has personal data")
	}
	report, captureState := s.remote(access.Viewer, "doctor").want(s.t, 0), "active"
	if s.settings.Kind == triggerCapture && s.settings.Dialect == "mysql" { // only the trigger's user can verify its own privileges
		report, captureState = strings.Replace(report, "INFO capture-user-unverified", "", 1), "installed"
	}
	if incompleteCheck.MatchString(report) {
		s.t.Errorf("doctor cannot check everything with the documented privileges:\n%s", report)
	}
	if kind := s.settings.Kind; kind == logCapture || kind == triggerCapture {
		if status := s.run(grants.Relay, "status"); !strings.Contains(status, "shop_outbox: "+captureState) {
			s.t.Errorf("capture is not %s:\n%s", captureState, status)
		}
	}
	if s.settings.Kind == native {
		s.db.enqueueTask(newEvent("mail-1"))
	}
	testkit.Eventually(s.t, func() error {
		metrics, err := s.fetch(s.metricsURL("/metrics"), "")
		switch {
		case err != nil:
			return err
		case !strings.Contains(metrics, "outrider_pending_events{"):
			return errors.New("the database metrics are missing")
		case s.services.traceExports.Load() == 0:
			return errors.New("no span was exported")
		case s.settings.Kind == native && s.webhook.ledger("/tasks").count("mail-1", accepted) != 1:
			return errors.New("the worker has not run its task")
		}
		return nil
	})
}
