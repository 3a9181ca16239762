// Package slowapi takes an application through the incidents of a slow, limited API, and counts the calls
// at that API. A test starts a Provider and two instances of its application, and then calls Run.
//
// A LimitCase instead gives three instances the limits of a provider, and counts the calls that it refuses.
package slowapi

import (
	"database/sql"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// Application is a running application with RetryDelay, and without a rate or a pause between tasks, which would hide
// a missing hold. Its handler stores the provider's answer in the table websites (url, category). Its errors
// contain the response's body, or else the word "unreachable".
type Application struct {
	DB        *sql.DB
	Completed string                      // InOutboxTasks or InOwnTable
	Slots     int                         // the concurrency of all instances together
	Add       func(site, customer string) // stores a website and its task
	Status    func() string               // returns the output of outrider status
}

// These select the tasks that have completed with one attempt.
const (
	InOutboxTasks = "outbox_tasks where status = 'DONE' and attempts = 1"
	InOwnTable    = "website_category_classification_outbox where status = 'COMPLETED' and attempt_count = 1"
)

// held is how status reports a hold.
const held = "are held"

type scenario struct {
	Application
	t       *testing.T
	api     *Provider
	sites   []string // those that must complete
	earlier int      // the number of refusals before the current step
}

// Run requires each sound task to complete with one paid call and one attempt, and status to name each incident.
func Run(t *testing.T, api *Provider, app Application) {
	t.Helper()
	s := &scenario{Application: app, t: t, api: api}
	s.step("long answers", s.longAnswers)
	s.step("remote jobs", s.remoteJobs)
	s.outages()
	s.step("shared quota", s.sharedQuota)
	s.step("oversized request", s.oversizedRequest)
	s.step("stuck job", s.stuckJob)
	s.step("lost connection", s.lostConnection)
	s.checkLedger()
}

// RunOutages is the part of Run for a handler that does not poll remote jobs.
func RunOutages(t *testing.T, api *Provider, app Application) {
	t.Helper()
	s := &scenario{Application: app, t: t, api: api}
	s.outages()
	s.step("lost connection", s.lostConnection)
	s.checkLedger()
}

// statusOverloaded is Anthropic's.
const statusOverloaded = 529

func (s *scenario) outages() {
	for _, i := range []incident{
		{status: http.StatusTooManyRequests, code: "rate_limit_exceeded", retryAfter: inSeconds},
		{status: http.StatusTooManyRequests, code: "daily_limit_exceeded", retryAfter: asDate},
		{status: http.StatusTooManyRequests, code: "insufficient_quota"},
		{status: http.StatusBadGateway, code: "bad_gateway"},
		{status: http.StatusServiceUnavailable, code: "unavailable_model"},
		{status: statusOverloaded, code: "overloaded"},
		{status: http.StatusUnauthorized, code: "invalid_api_key"},
	} {
		s.step(i.code, func() { s.refuseAll(i) })
	}
	s.step("no connection", s.noConnection)
}

func (s *scenario) checkLedger() {
	calls, paid := s.api.snapshot(), 0
	for _, site := range s.sites {
		paid += calls.paid[site]
		if calls.paid[site] != 1 {
			s.t.Errorf("%s has %d paid calls", site, calls.paid[site])
		}
	}
	s.t.Logf("%d sound tasks in %d slots: %d paid calls, %d refusals, %d polls", len(s.sites), s.Slots, paid, len(calls.refusals), calls.polls)
}

func (s *scenario) step(name string, run func()) {
	began := time.Now()
	s.earlier = len(s.api.snapshot().refusals)
	defer func() { // also after a failure
		s.t.Logf("%s: %.0f s, %d refusals, at most %d per hold", name, time.Since(began).Seconds(), len(s.refusals()), s.refusals().mostPerHold())
	}()
	run()
}

func (s *scenario) longAnswers() {
	s.add("long", 1)
	s.add("streamed", 1)
	s.awaitAllBut(0)
}

func (s *scenario) remoteJobs() {
	jobs := 3 * s.Slots // after three deferrals in one instance, a worker would hold the type
	s.add("job", jobs)
	testkit.Until(s.t, "polls of the jobs", func() bool { return s.api.snapshot().polls >= jobs })
	if status := s.Status(); strings.Contains(status, held) {
		s.t.Errorf("remote jobs hold other tasks:\n%s", status)
	}
	s.addBacklog()
	s.awaitAllBut(jobs)
	s.api.finishJobs()
	s.awaitAllBut(0)
}

func (s *scenario) refuseAll(i incident) {
	s.api.setIncident(i)
	s.addBacklog()
	s.awaitStatus(i.code, held)
	testkit.Until(s.t, "a call after the hold", func() bool { return s.refusals().span() >= retryPeriod() })
	s.api.setIncident(incident{})
	s.awaitAllBut(0)
	s.checkHolds(s.Slots)
}

func (s *scenario) noConnection() {
	s.api.server.Close()
	s.addBacklog()
	s.awaitStatus("unreachable", held)
	s.api.listen()
	s.awaitAllBut(0)
}

// sharedQuota refuses sound tasks while others complete.
func (s *scenario) sharedQuota() {
	s.api.setIncident(incident{status: http.StatusTooManyRequests, code: "quota_exceeded", retryAfter: inSeconds, quota: s.Slots})
	s.add("site", 4*s.Slots)
	s.awaitAllBut(0)
	s.api.setIncident(incident{})
	s.checkHolds(s.Slots + 2) // each instance can mistake one task for an oversized request
}

// oversizedRequest leaves its task unfinished, so it follows the steps that count refusals.
func (s *scenario) oversizedRequest() {
	s.Add("oversized-0.example", "customer-0")
	s.awaitStatus("request_too_large")
	for range 2 {
		before := len(s.refusals())
		s.addBacklog()
		s.awaitAllBut(0)
		testkit.Until(s.t, "another refusal", func() bool { return len(s.refusals()) > before })
	}
}

// stuckJob leaves its task FAILED.
func (s *scenario) stuckJob() {
	s.Add("job-stuck-0.example", "customer-1")
	s.awaitStatus(" task has failed", "the remote job is too old")
}

// lostConnection must use an attempt, because the call has been paid. It is the last step, because awaitAllBut would count its website.
func (s *scenario) lostConnection() {
	const site = "lost-0.example"
	s.Add(site, "customer-2")
	s.awaitCount(strings.TrimSuffix(s.Completed, "1")+"2", 1)
	if paid := s.api.snapshot().paid[site]; paid != 2 {
		s.t.Errorf("two attempts have made %d paid calls", paid)
	}
}

// addBacklog adds more tasks, of more customers, than one hold may cost.
func (s *scenario) addBacklog() { s.add("site", 3*s.Slots) }

func (s *scenario) add(prefix string, n int) {
	for i := range n {
		site := fmt.Sprintf("%s-%d.example", prefix, len(s.sites))
		s.sites = append(s.sites, site)
		s.Add(site, fmt.Sprint("customer-", i))
	}
}

func (s *scenario) refusals() refusals { return s.api.snapshot().refusals[s.earlier:] }

func (s *scenario) checkHolds(limit int) {
	if n := s.refusals().mostPerHold(); n > limit {
		s.t.Errorf("one hold cost %d refused calls in %d slots", n, s.Slots)
	}
}

func (s *scenario) awaitAllBut(unfinished int) {
	s.awaitCount(s.Completed, len(s.sites)-unfinished)
	s.awaitCount("websites where category = concat('about ', url)", len(s.sites)-unfinished)
}

func (s *scenario) awaitCount(from string, want int) {
	testkit.Eventually(s.t, func() error {
		var n int
		if err := s.DB.QueryRowContext(s.t.Context(), "select count(*) from "+from).Scan(&n); err != nil {
			s.t.Fatal(err)
		}
		if n != want {
			return fmt.Errorf("%s: %d rows, want %d", from, n, want)
		}
		return nil
	})
}

func (s *scenario) awaitStatus(phrases ...string) {
	testkit.Eventually(s.t, func() error {
		status := s.Status()
		for _, phrase := range phrases {
			if !strings.Contains(status, phrase) {
				return fmt.Errorf("status lacks %q:\n%s", phrase, status)
			}
		}
		return nil
	})
}
