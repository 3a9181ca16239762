package rowstore_test

import (
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/store"
)

func withFailureHandler(o store.Outcome, rejected bool) store.Outcome {
	o.OnFailed = &store.FailureRequest{Rejected: rejected, Timeout: time.Hour}
	return o
}

func TestFailureTaskDescribesTheFailure(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		const trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
		k.addBatch("up", "", outrider.Task{Type: "charge", Unique: "42", Group: "acme", Payload: []byte{0, 255}, ContentType: "image/png",
			Headers: map[string]string{"h": "<é>"}, Traceparent: trace})
		failed := k.run("charge", withFailureHandler(declined, true))
		x := k.run("charge.failed", withFailureHandler(charged, false))
		want := store.TaskFailure{ID: failed.ID, Key: "42", Group: "acme", Batch: "up", Class: "invalid", Error: "declined"}
		if x.Failure == nil || *x.Failure != want || x.ID == failed.ID || x.Batch != "" || x.Group != "acme" {
			k.Fatalf("got %+v with %+v, want %+v", x, x.Failure, want)
		}
		if string(x.Payload) != "\x00\xff" || x.ContentType != "image/png" || x.Headers["h"] != "<é>" || x.Traceparent != trace {
			k.Fatalf("the failure task has the content %+v", x.Record)
		}
		k.expectNone("charge.failed")
	})
}

func TestOnlyARejectedFirstRunHadNoEffect(t *testing.T) {
	exception := store.Outcome{State: store.Waiting, Attempts: 1, Class: "refused", Message: "the handler threw an exception"}
	snooze := store.Outcome{State: store.Waiting, Deferred: true, Snoozed: true, Due: time.Hour}
	deferral := store.Outcome{State: store.Waiting, Deferred: true, Class: "throttled", Message: "the API answered 502", Due: time.Hour}
	interruption := store.Outcome{State: store.Waiting, Interrupted: true, Class: "stopped", Message: "interrupted"}
	release := store.Outcome{State: store.Pending, Unstarted: true}
	rejection := store.Outcome{State: store.Failed, Attempts: 1, Class: "refused"}
	onKeyedTasks(t, func(k keyedTasks) {
		for name, c := range map[string]struct {
			earlier []store.Outcome
			want    bool
		}{
			"no earlier run":      {nil, false},
			"released unstarted":  {[]store.Outcome{release}, false},
			"exception":           {[]store.Outcome{exception}, true},
			"snooze":              {[]store.Outcome{snooze}, true},
			"deferral":            {[]store.Outcome{deferral}, true},
			"deferral and snooze": {[]store.Outcome{deferral, snooze}, true},
			"deferral, release":   {[]store.Outcome{deferral, release}, true},
			"interruption":        {[]store.Outcome{interruption}, true},
			"redrive":             {[]store.Outcome{rejection}, true},
		} {
			k.add(1, name)
			for _, outcome := range c.earlier {
				x := k.run("charge", outcome)
				k.redrive(1, store.Target{ID: x.ID, KeepAttempts: true})
			}
			k.run("charge", withFailureHandler(rejection, true))
			if got := k.run("charge.failed", charged).Failure.MayHaveRun; got != c.want {
				k.Errorf("%s: MayHaveRun is %t", name, got)
			}
		}
	})
}

func TestFailureTaskAfterOtherAttempts(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		retryNow := func(class string) {
			x := k.run("charge", store.Outcome{State: store.Waiting, Attempts: 1, Class: class})
			k.redrive(1, store.Target{ID: x.ID, KeepAttempts: true})
		}
		last := withFailureHandler(store.Outcome{State: store.Failed, Attempts: 2, Class: "refused"}, true)
		k.add(1, "timeout first")
		retryNow("timeout")
		failed := k.run("charge", last)
		k.expectNone("charge.failed")
		if !k.worker.AwaitsHandler(failed) {
			k.Fatal("the failure task does not wait for this worker's handler")
		}
		noError(k.T, k.worker.HandlerEnded(k.Context(), failed))
		k.run("charge.failed", charged)

		k.add(1, "timeout elsewhere")
		retryNow("timeout")
		k.db.exec(k, `update outbox_tasks set errors = replace(errors, '"worker":"', '"worker":"other-')`)
		failed = k.run("charge", last)
		noError(k.T, k.worker.HandlerEnded(k.Context(), failed))
		k.expectNone("charge.failed")
	})
}

func TestFailureTaskWaitsForHandlersThatMayContinue(t *testing.T) {
	abandoned := store.Outcome{State: store.Waiting, Interrupted: true, Class: "stopped", Unanswered: true}
	interrupted := store.Outcome{State: store.Waiting, Interrupted: true, Class: "stopped"}
	crashed := store.Outcome{State: store.Waiting, Attempts: 1, Class: "worker_died"}
	onKeyedTasks(t, func(k keyedTasks) {
		for name, c := range map[string]struct {
			earlier       store.Outcome
			remote, waits bool
		}{
			"abandoned request":      {abandoned, true, true},
			"answered interruption":  {interrupted, true, false},
			"crash of a worker":      {crashed, true, true},
			"crash with its handler": {crashed, false, false},
		} {
			k.add(1, name)
			x := k.run("charge", c.earlier)
			k.redrive(1, store.Target{ID: x.ID, KeepAttempts: true})
			last := withFailureHandler(declined, true)
			last.OnFailed.Remote = c.remote
			k.run("charge", last)
			if waits := take(k.T, k.worker, "charge.failed") == nil; waits != c.waits {
				k.Errorf("%s: the failure task waits: %t", name, waits)
			}
		}
	})
}

func TestFailureTaskLearnsOfLaterChanges(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		db := outrider.WithoutTransaction(k.db.DB)
		check := func(changed bool, err error) {
			if !changed || err != nil {
				k.Fatalf("changed %t: %v", changed, err)
			}
		}
		replace := func(x *store.Task) {
			check(k.outbox.ReplaceTask(k.Context(), db, outrider.Task{Type: "charge", Unique: x.AggregateID, Delay: time.Hour}))
		}
		for key, c := range map[string]struct {
			once                 bool
			change               func(*store.Task)
			superseded, canceled bool
		}{
			"unchanged":      {change: func(*store.Task) {}},
			"unchanged once": {once: true, change: func(*store.Task) {}},
			"paid again": {superseded: true, change: func(x *store.Task) {
				k.add(1, x.AggregateID)
				k.run("charge", charged)
			}},
			"replaced once": {once: true, superseded: true, change: replace},
			"canceled":      {canceled: true, change: func(x *store.Task) { check(k.outbox.CancelTask(k.Context(), db, "charge", x.AggregateID)) }},
			"stopped once":  {once: true, canceled: true, change: func(x *store.Task) { check(k.outbox.StopTask(k.Context(), db, x.ID)) }},
		} {
			add(k, k.outbox, k.db, 1, outrider.Task{Type: "charge", Unique: key, Once: c.once})
			c.change(k.run("charge", withFailureHandler(declined, true)))
			if f := k.run("charge.failed", charged).Failure; f.Superseded != c.superseded || f.Canceled != c.canceled {
				k.Errorf("%s: got %+v", key, f)
			}
		}
	})
}

func TestNoFailureTaskForCanceledOrReplacedTask(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		db := outrider.WithoutTransaction(k.db.DB)
		for key, change := range map[string]func(string) (bool, error){
			"stopped": func(key string) (bool, error) { return k.outbox.StopTaskByKey(k.Context(), db, "charge", key) },
			"replaced": func(key string) (bool, error) {
				return k.outbox.ReplaceTask(k.Context(), db, outrider.Task{Type: "charge", Unique: key, Delay: time.Hour})
			},
		} {
			k.add(1, key)
			x := take(k.T, k.worker, "charge")
			_, err := change(key)
			noError(k.T, err)
			noError(k.T, k.worker.End(k.Context(), x, withFailureHandler(declined, true)))
			k.expectNone("charge.failed")
		}
	})
}

func TestOutboxTasksSupportsFailureHandlers(t *testing.T) {
	onKeyedTasks(t, func(k keyedTasks) {
		noError(k.T, k.worker.CheckFailureHandlers(k.Context()))
	})
}
