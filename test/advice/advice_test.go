package advice

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

const destination = `destinations: [{name: events, to: "URL", from: earliest, http: {allow: [127.0.0.1/32]}, retry: {base: 1h, cap: 1h, max_attempts: 10}}]`

var (
	taskQueue = guide{page: "task-queue.md", example: "websites", kind: "mysql",
		delivery: `workers: [{name: tasks, url: "URL", http: {allow: [127.0.0.1/32]}, concurrency: 16, timeout: 4m, retry_delay: 1h, max_attempts: 5}]`,
		insert:   `insert into TABLE (id, website_id, status, attempt_count, created_at, version) values (uuid_to_bin(uuid()), 'NAME', 'PENDING', 0, now(6), 0)`,
		publish: `update TABLE set status = 'COMPLETED', attempt_count = attempt_count + 1, attempted_at = now(6), version = version + 2
			where status = 'PENDING' and (attempted_at is null or attempted_at < now(6) - interval 2 hour)`}
	orderEvents = guide{page: "order-events.md", example: "orders", kind: "postgres", delivery: destination,
		insert: `insert into TABLE (event_id, aggregate_type, aggregate_id, event_type, payload, status) values (gen_random_uuid(), 'order', 'NAME', 'OrderPlaced', '{}', 'PENDING')`,
		publish: `update TABLE set status = 'PUBLISHED', published_at = now()
			where status = 'PENDING' and (retry_count = 0 and next_retry_at is null or next_retry_at < now() - interval '1 hour')`}
	production = guide{page: "production.md", example: "events", kind: "postgres", delivery: destination,
		insert:  `insert into TABLE (aggregate_type, aggregate_id, event_type, event_key, payload) values ('cart', 'NAME', 'ItemAdded', 'NAME', '{}')`,
		publish: `update TABLE set status = 'PUBLISHED', published_at = now() where status = 'PENDING' and last_error is null`}
)

// useTaskQueue leaves tasks in each state of the worker and of the previous scheduler.
func useTaskQueue(s *system) {
	stop := s.run()
	s.add("ok", "ok", "retry", "reject", "snooze", "defer")
	s.await(6, "version >= 2")
	s.addHanging(12)
	s.add("hold")
	s.await(2, "last_error_message like 'deferred: %'")
	stop()
	s.await(12, "status = 'PENDING' and last_error_message like 'stopped: %' and attempted_at < created_at")
	s.await(1, "status = 'PENDING' and attempt_count = 0 and last_error_message is null and attempted_at > now()")

	s.exec("update TABLE set status = 'PENDING' where status = 'COMPLETED' limit 1")
	s.exec("update TABLE set status = 'PENDING', attempt_count = 0 where status = 'COMPLETED'")
	s.add("waiting", "crashed", "new")
	s.exec("update TABLE set attempt_count = 1, attempted_at = now(6), last_error_message = 'Read timed out', version = 2 where website_id like 'waiting%'")
	s.exec("update TABLE set status = 'PROCESSING', attempt_count = 1, attempted_at = now(6), version = 1 where website_id like 'crashed%'")
}

// useRelay leaves events in each state of the relay, and makes two delivered ones pending.
// waits is the condition that an event waits for a retry.
func useRelay(s *system, waits string) {
	stop := s.run()
	s.add("ok", "ok", "ok", "retry", "reject")
	s.await(3, "status = 'PUBLISHED'")
	s.await(1, "status = 'FAILED'")
	s.await(1, "status = 'PENDING' and "+waits)
	s.addHanging(1)
	s.add("defer")
	testkit.Until(s.t, "the receiver has throttled an event", func() bool { return s.deferred.Load() > 0 })
	stop()
	s.exec("update TABLE set status = 'PENDING' where id in (select id from TABLE where status = 'PUBLISHED' limit 2)")
	s.add("waiting", "stopped", "new")
}

func useOrderEvents(s *system) {
	useRelay(s, "next_retry_at is not null")
	s.exec("update TABLE set retry_count = 1, next_retry_at = now() where aggregate_id like 'waiting%'")
	s.exec("update TABLE set status = 'FAILED', retry_count = 10, next_retry_at = now() + interval '5 minutes' where aggregate_id like 'stopped%'")
	s.exec("update TABLE set retry_count = 2, next_retry_at = now() + interval '1 hour' where aggregate_id like 'retry%'")
	s.exec("update TABLE set aggregate_id = (select aggregate_id from TABLE where aggregate_id like 'retry%') where aggregate_id like 'new%'")
}

func useProduction(s *system) {
	useRelay(s, "last_error is not null")
	s.exec("update TABLE set retry_count = 1, last_error = 'TimeoutException', locked_by = 'pod-1', locked_at = now() where aggregate_id like 'waiting%'")
	s.exec("update TABLE set status = 'PUBLISHING', locked_by = 'pod-2', locked_at = now() where aggregate_id like 'stopped%'")
}

// finding is a finding of doctor, adopt --check or adopt --verify.
type finding struct{ Code, Name, Message, What, Evidence, Fix, Key, Value, Advice string }

// findings returns the findings of doctor and adopt --check, by code or name.
func (s *system) findings() map[string]finding {
	var doctor struct {
		Sources []struct{ Findings []finding }
	}
	var check struct{ Findings []finding }
	s.report(&doctor, "doctor")
	s.report(&check, "adopt", "--check", "--table", s.mapping["name"].(string))
	found := map[string]finding{}
	for _, f := range slices.Concat(doctor.Sources[0].Findings, check.Findings) {
		found[f.Code+f.Name] = f
	}
	return found
}

var changesMapping = regexp.MustCompile(`mapping|\bmap |\bset (key|order|zone|timestamp_zone)\b|status\.|\b(as|from|to) (where|except)\b`)

func TestRowsDoNotContradictTheGuides(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		guide
		use func(*system)
		// want has the findings that the rows cause.
		want []string
	}{
		{taskQueue, useTaskQueue, nil},
		{orderEvents, useOrderEvents, []string{"adopted-delivered-pending", "delivered-pending", "held-back"}},
		{production, useProduction, []string{"adopted-delivered-pending", "delivered-pending"}},
	} {
		t.Run(c.example, func(t *testing.T) {
			t.Parallel()
			s := newSystem(t, c.guide)
			design := s.findings() // of the empty table
			c.use(s)
			var got []string
			found := s.findings()
			for _, name := range slices.Sorted(maps.Keys(found)) {
				f := found[name]
				if _, known := design[name]; known {
					continue
				}
				if changesMapping.MatchString(f.Fix) {
					t.Errorf("%s advises: %s", name, f.Fix)
				}
				if f.Name != "" || strings.HasPrefix(name, "adopted-") {
					got = append(got, name)
				}
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("got the findings %q, want %q", got, c.want)
			}
			t.Run("verify", func(t *testing.T) { s.expectAgreement(t) })
		})
	}
}

func (s *system) expectAgreement(t *testing.T) {
	t.Helper()
	testkit.Timed(t, "rows wait for longer than --patience")
	var verified struct {
		Verdict                string
		Differences, Undecided []finding
		Notes                  []string
	}
	s.t = t
	stop := s.runPrevious()
	s.report(&verified, "adopt", "--verify", "--rows=10", "--patience=3s")
	stop()
	if verified.Verdict != "agreed" || !strings.Contains(strings.Join(verified.Notes, " "), "waiting for a retry") {
		t.Errorf("want agreement, and a note on the waiting rows: %+v", verified)
	}
}

func TestClaimTimeOnInsertDelaysTasks(t *testing.T) {
	t.Parallel()
	s := newSystem(t, taskQueue)
	s.add("new")
	s.exec("update TABLE set attempted_at = now(6)")
	found := s.findings()
	if f := found["adopted-new-tasks-delayed"]; !strings.Contains(f.Message, "attempted_at delays new tasks") {
		t.Errorf("the delay is not reported: %+v", found)
	}
	for name, f := range found {
		if changesMapping.MatchString(f.Fix) {
			t.Errorf("%s advises: %s", name, f.Fix)
		}
	}
}

func TestConditionThatEndsRetries(t *testing.T) {
	t.Parallel()
	const code, condition = "adopted-retries-excluded", "attempted_at is null"
	s := newSystem(t, taskQueue)
	s.mapping["where"] = condition
	s.add("waiting")
	s.exec("update TABLE set attempt_count = 1, attempted_at = now(6) - interval 2 hour, created_at = attempted_at, version = 2")
	if f := s.findings()[code]; !strings.Contains(f.Message, condition) || !strings.HasPrefix(f.Fix, "remove where from the mapping") {
		t.Fatalf("the condition is not reported: %+v", f)
	}
	delete(s.mapping, "where")
	if f, found := s.findings()[code]; found {
		t.Errorf("the fix does not remove the finding: %+v", f)
	}
	s.run()
	s.await(1, "status = 'COMPLETED'")
}

func TestConditionForAPlaceholderDate(t *testing.T) {
	t.Parallel()
	const code = "adopted-due-never"
	s := newSystem(t, taskQueue)
	s.exec("alter table TABLE add run_after datetime(6)")
	s.add("delayed")
	s.exec("update TABLE set run_after = now() + interval 2 day")
	s.add("at-once")
	s.exec("update TABLE set run_after = '9999-01-01' where run_after is null")
	s.mapping["available_at"] = "run_after"
	_, quoted, _ := strings.Cut(s.findings()[code].Fix, "remove available_at and set where: ")
	condition, err := strconv.Unquote(quoted)
	if err != nil {
		t.Fatalf("no condition is advised: %+v", s.findings())
	}
	delete(s.mapping, "available_at")
	s.mapping["where"] = condition
	if f, found := s.findings()[code]; found {
		t.Errorf("the fix does not remove the finding: %+v", f)
	}
	s.run()
	s.await(1, "status = 'COMPLETED' and run_after = '9999-01-01'")
	s.await(1, "status = 'PENDING' and attempt_count = 0")
}

func TestFixForACapturedTable(t *testing.T) {
	t.Parallel()
	s := newSystem(t, orderEvents)
	s.exec("alter table TABLE add cancelled_at timestamptz")
	s.mapping = map[string]any{"name": s.mapping["name"], "payload": "payload"}
	s.source = ", capture: trigger"
	var check struct{ Findings []finding }
	s.report(&check, "adopt", "--check", "--table", s.mapping["name"].(string))
	if !slices.ContainsFunc(check.Findings, func(f finding) bool {
		return strings.HasPrefix(f.Fix, "add cancelled_at to except") && strings.HasSuffix(f.Fix, "remove capture from the source")
	}) {
		t.Fatalf("the fix does not say that capture refuses except: %+v", check.Findings)
	}
	s.mapping["except"], s.source = []string{"cancelled_at"}, ""
	s.must(s.command("config", "validate").Run())
}
