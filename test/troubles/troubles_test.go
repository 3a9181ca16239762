package troubles

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/task"
)

type variant struct {
	server, table string
	concurrency   int
}

func allVariants() (all []variant) {
	for _, server := range []string{"postgres", "mysql", "mariadb"} {
		for _, table := range []string{"outbox_tasks", "jobs"} {
			all = append(all, variant{server, table, 1}, variant{server, table, 10})
		}
	}
	return all
}

func TestTroubles(t *testing.T) {
	t.Parallel()
	for _, trouble := range []struct {
		name  string
		run   func(*scene)
		short variant // for the short form
	}{
		{"RefusedFailure", refusedFailure, variant{"postgres", "jobs", 1}},
		{"RefusedSuccess", refusedSuccess, variant{"mysql", "outbox_tasks", 1}},
		{"RefusedResult", refusedResult, variant{"postgres", "jobs", 1}},
		{"BrokenTrigger", brokenTrigger, variant{"postgres", "outbox_tasks", 10}},
		{"RefusedClaim", refusedClaim, variant{"mariadb", "outbox_tasks", 10}},
		{"RevokedGrant", revokedGrant, variant{"postgres", "outbox_tasks", 1}},
		{"MissingCharacter", missingCharacter, variant{"mariadb", "jobs", 1}},
		{"ShortLocks", shortLocks, variant{"mysql", "outbox_tasks", 1}},
		{"LongLock", longLock, variant{"postgres", "jobs", 10}},
		{"ManyLockedRows", manyLockedRows, variant{"mysql", "jobs", 10}},
		{"DeletedRow", deletedRow, variant{"postgres", "outbox_tasks", 1}},
		{"LastAttempt", lastAttempt, variant{"postgres", "outbox_tasks", 10}},
		{"CrashBehindProxy", crashBehindProxy, variant{"postgres", "outbox_tasks", 10}},
		{"CrashWithTwoInstances", crashWithTwoInstances, variant{"mariadb", "jobs", 1}},
		{"RollingDeployment", rollingDeployment, variant{"postgres", "jobs", 1}},
		{"NilErrors", nilErrors, variant{"postgres", "outbox_tasks", 1}},
		{"EndlessDelay", endlessDelay, variant{"mysql", "jobs", 1}},
		{"IgnoredTimeout", ignoredTimeout, variant{"postgres", "outbox_tasks", 10}},
	} {
		for _, v := range testkit.Form([]variant{trouble.short}, allVariants()) {
			t.Run(fmt.Sprintf("%s/%s-%s-%d", trouble.name, v.server, v.table, v.concurrency), func(t *testing.T) {
				t.Parallel()
				trouble.run(newScene(newDatabase(t, v)))
			})
		}
	}
}

// isolatedRow matches the report of the troubled row that database.refuse causes.
const isolatedRow = `missing_audit.*row 1\b`

func refusedFailure(s *scene) {
	s.refuse(`new.status = 'FAILED'`)
	s.start(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnprocessableEntity) })
	s.othersComplete()
	s.awaitOutput(isolatedRow, "status")
	s.wantCalls(troubled, 1)
}

func refusedSuccess(s *scene) {
	repair := s.refuse(`new.status = 'DONE' and new.id = 1`)
	s.start(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Outrider-Result", "kept") })
	s.awaitOutput(isolatedRow, "status")
	s.expireClaims()
	s.othersComplete()
	s.awaitOutput(isolatedRow, "status")
	repair()
	s.completesOnce()
	s.awaitRows(1, `result = 'kept'`)
}

func refusedResult(s *scene) {
	s.start(func(w http.ResponseWriter, r *http.Request) {
		s.block(w, r)
		w.Header().Set("Outrider-Result", "invalid")
	})
	s.exec(`alter table {table} add check (result <> 'invalid')`) // a worker would not start with this in outbox_tasks
	s.release()
	s.othersComplete()
	s.completesOnce()
}

// brokenTrigger refuses every success.
func brokenTrigger(s *scene) {
	repair := s.refuse(`new.status = 'DONE'`)
	withResult := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Outrider-Result", "of "+r.Header.Get("Outrider-Row"))
	}
	s.add(sound, soundTasks)
	s.serve(s.application(handlers{troubled: withResult, sound: withResult}))
	s.awaitCalls(sound, soundTasks)
	s.awaitOutput(`missing_audit`, "status")
	repair()
	s.awaitRows(1+soundTasks, `status = 'DONE' and result = concat('of ', id)`)
	s.wantCalls(sound, soundTasks)
}

func refusedClaim(s *scene) {
	repair := s.refuse(`new.status = 'RUNNING' and new.id = 1`)
	s.serve(s.application(nil))
	s.othersComplete()
	s.awaitOutput(isolatedRow, "status")
	repair()
	s.completesOnce()
}

func revokedGrant(s *scene) {
	role := s.useRole()
	s.start(func(w http.ResponseWriter, r *http.Request) {
		if s.callsOf(troubled) == 1 {
			s.block(w, r)
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	s.exec(`revoke update on {table} from ` + role)
	s.release()
	s.awaitOutput(`task 1 .*denied`, "status")
	s.exec(`grant update on {table} to ` + role)
	s.othersComplete()
	s.awaitRows(1, `id = 1 and status = 'DONE' and attempts = 2`)
	s.awaitOutput(`(?i)nothing is late`, "status")
}

func missingCharacter(s *scene) {
	s.start(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Outrider-Result-In", "body")
		if s.callsOf(troubled) == 1 {
			w.WriteHeader(http.StatusInternalServerError)
		}
		fmt.Fprint(w, "café 🙂")
	})
	s.othersComplete()
	want := "café 🙂"
	if s.table == "jobs" {
		want = s.pick(want, "café ?")
	}
	s.awaitRows(1, `id = 1 and status = 'DONE' and result = '`+want+`' and error like '%`+want+`%'`)
	s.wantCalls(troubled, 2)
}

func shortLocks(s *scene) {
	s.start(s.block)
	var importers sync.WaitGroup
	s.Cleanup(importers.Wait)
	for range 4 {
		importers.Go(func() {
			for unlock, err := s.lock(1); err == nil; unlock, err = s.lock(1) {
				s.record("lock")
				ctxtime.Sleep(s.Context(), 30*time.Millisecond)
				unlock()
			}
		})
	}
	s.awaitCalls("lock", 8)
	s.release()
	s.completesOnce()
	s.othersComplete()
}

// longLock keeps the row of a success locked beyond the end of its claim.
func longLock(s *scene) {
	s.start(s.block)
	s.expireClaims()
	unlock, err := s.lock(1)
	s.must(err)
	s.release()
	s.awaitOutput(`task 1 .*outcome.*lock`, "status")
	s.othersNeedOnlyASlot(unlock)
	s.completesOnce()
}

// manyLockedRows has more waiting outcomes than connections, unless there is only one slot.
func manyLockedRows(s *scene) {
	ids := []int{1}
	for len(ids) < s.concurrency-1 {
		s.add(troubled, 1)
		ids = append(ids, len(ids)+1)
	}
	s.start(s.block)
	s.awaitCalls(troubled, len(ids))
	unlock, err := s.lock(ids...)
	s.must(err)
	s.release()
	s.othersNeedOnlyASlot(unlock)
	s.awaitRows(len(ids)+soundTasks, `status = 'DONE'`)
	s.wantCalls(troubled, len(ids))
}

func deletedRow(s *scene) {
	s.start(s.block)
	s.exec(`delete from {table}`)
	s.release()
	s.othersComplete()
	s.wantCalls(troubled, 1)
}

func nilErrors(s *scene) {
	results := []error{task.Throttle(nil, 0), task.Postpone(nil, -time.Hour), task.RetryAfter(nil, 0), (*url.Error)(nil), task.Reject(nil)}
	s.startGo(0, func(context.Context) error { return results[s.callsOf(troubled)-1] })
	s.othersComplete()
	s.awaitRows(1, `id = 1 and status = 'FAILED' and attempts = 3 and error = 'refused: unspecified error'`)
	s.wantCalls(troubled, len(results))
}

// endlessDelay asks for a time that a TIMESTAMP column of MySQL cannot store.
func endlessDelay(s *scene) {
	s.startGo(0, func(context.Context) error { return task.Snooze(math.MaxInt64) })
	s.othersComplete()
	s.wantCalls(troubled, 1)
}

func ignoredTimeout(s *scene) {
	s.startGo(100*time.Millisecond, func(ctx context.Context) error {
		if _, ok := ctx.Deadline(); !ok {
			s.Error("the handler's context has no deadline")
		}
		<-s.released
		return nil
	})
	s.expireClaims()
	s.awaitOutput(`task 1 .*ignored its timeout.*\n.*restart`, "status")
	s.awaitOutput(`ignored its timeout`, "explain", "1")
	if log := s.logged(); strings.Count(log, "ignores its timeout") != 1 || !strings.Contains(log, "row=1 type=Troubled") {
		s.Error("want one warning that names the task")
	}
	s.othersNeedOnlyASlot(s.release)
	s.completesOnce()
}
