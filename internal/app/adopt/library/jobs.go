package library

import (
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/sqldb/knowntable"
	"github.com/outrider-dev/outrider/rowstore"
)

// Job libraries send no messages. Their mappings select and finish the rows as their workers do, and
// send the job's arguments.
var (
	// River 0.43.0: riverdriver/riverpgxv5/internal/dbsqlc/river_job.sql.
	river = Library{
		Name: knowntable.River.Name, Jobs: true, describe: describeRiver, columns: knowntable.River.Columns,
	}
	// delayed_job 4.2.0: lib/delayed/worker.rb. delayed_job_active_record 4.1.11: lib/delayed/backend/active_record.rb.
	delayedJob = Library{
		Name: knowntable.DelayedJob.Name, Jobs: true, describe: describeDelayedJob, columns: knowntable.DelayedJob.Columns,
	}
	// GoodJob 4.19.2: app/models/good_job/job.rb.
	goodJob = Library{
		Name: knowntable.GoodJob.Name, Jobs: true, describe: describeGoodJob, columns: knowntable.GoodJob.Columns,
	}
	// Solid Queue 1.5.0: ready_execution.rb, claimed_execution.rb and job/executable.rb in app/models/solid_queue.
	solidQueue = Library{
		Name: knowntable.SolidQueue.Name, Jobs: true, describe: describeSolidQueue, columns: knowntable.SolidQueue.Columns,
	}
)

// describeJobs sets what all job libraries have in common. differences says what else the workers do.
func describeJobs(d *draft, library, queue, differences string) {
	t := &d.Table
	t.ID, t.CreatedAt, t.Topic, t.Unordered = d.name("id"), d.name("createdat"), d.name(queue), true
	d.Reasons["unordered"] = "workers run jobs concurrently"
	d.leave("the relay takes the oldest rows first", "priority")
	d.leave("the library does not select rows by it", "updatedat")
	d.differ(Difference{
		Name:     "jobs",
		What:     "the rows are " + library + " jobs; the relay would send them to a destination and mark them as done without running them",
		Evidence: "the relay also ignores priorities, " + differences,
		Fix:      "adopt this table only if the consumer runs the jobs, and stop the library's workers first",
	})
}

// askForJobs asks for the condition that a relay requires, if no column shows which jobs a worker has.
func askForJobs(d *draft) {
	d.ask("where", "Which jobs does the consumer run instead of the library's workers?", knowntable.AllRows, "a job that the relay has finished is not run by the workers")
}

func describeRiver(d *draft) {
	describeJobs(d, "River", "queue", "paused queues and max_attempts; it does not write errors, or rescue jobs that a worker left running")
	t := &d.Table
	t.Type, t.Payload, t.AvailableAt, t.PublishedAt = d.name("kind"), d.name("args"), d.name("scheduledat"), d.name("finalizedat")
	// A check constraint requires finalized_at in a discarded row, so there is no failed status.
	t.Status = &rowstore.Status{Column: d.name("state"), Pending: "available", Published: "completed"}
	t.AlsoPending = []string{"retryable", "scheduled"}
	states := findColumn(d.source.Columns, "state").Words
	for _, state := range []string{"pending", "running", "cancelled", "discarded"} {
		if len(states) == 0 || slices.Contains(states, state) { // older versions lack pending
			t.IgnoreStatus = append(t.IgnoreStatus, state)
		}
	}
	askForJobs(d)
	d.leave("only River's workers use it", "attempt", "attemptedat", "attemptedby", "errors", "maxattempts", "metadata", "tags", "uniquekey", "uniquestates")
}

func describeDelayedJob(d *draft) {
	describeJobs(d, "delayed_job", "queue", "and does not set locked_at or failed_at")
	t := &d.Table
	t.Topic = "" // most jobs have no queue
	t.Payload, t.ContentType, t.Delivered = d.name("handler"), "=application/yaml", "delete"
	t.Attempts, t.Error, t.NextAttempt = d.name("attempts"), d.name("lasterror"), d.name("runat")
	t.Where = d.ref("failedat") + " is null and (" + d.ref("lockedat") + " is null or " + d.ref("lockedat") + " < " + d.sql.utcPlus(-4) + ")"
	d.Reasons["where"] = "a worker's lock expires after max_run_time"
	d.addHeader("queue", d.name("queue"))
	d.leave("locked_at decides whether the job is locked", "lockedby")
}

func describeGoodJob(d *draft) {
	describeJobs(d, "GoodJob", "queuename", "pauses, concurrency limits and advisory locks; it does not write good_job_executions or finish batches")
	t := &d.Table
	t.Type, t.Payload, t.AvailableAt, t.PublishedAt = d.name("jobclass"), d.name("serializedparams"), d.name("scheduledat"), d.name("finishedat")
	if d.has("lockedbyid") {
		t.Where = d.ref("lockedbyid") + " is null"
		d.Reasons["where"] = "a worker is running the other jobs"
	} else {
		askForJobs(d)
	}
	d.leave("only GoodJob's workers use it", "performedat", "error", "errorevent", "activejobid", "concurrencykey", "cronkey", "cronat", "retriedgoodjobid",
		"batchid", "batchcallbackid", "isdiscrete", "executionscount", "labels", "lockedat", "locktype")
}

// describeSolidQueue reads a job's state from a second table, because the job's row has only its end.
func describeSolidQueue(d *draft) {
	describeJobs(d, "Solid Queue", "queuename", "and pauses; it neither deletes the job's ready execution, so a worker would run it again, nor releases its concurrency lock")
	t := &d.Table
	t.Type, t.Payload, t.PublishedAt = d.name("classname"), d.name("arguments"), d.name("finishedat")
	d.leave("Solid Queue's dispatcher decides when the job is ready", "scheduledat", "concurrencykey")
	d.leave("the arguments contain it", "activejobid")
	ready := d.sibling(strings.TrimSuffix(d.source.BareName, "jobs") + "ready_executions")
	if ready == "" {
		d.ask("where", "Which jobs are not scheduled, blocked, claimed or failed?", "", "the table of ready executions was not found")
		return
	}
	t.Where = d.ref("id") + " in (select job_id from " + d.sql.QuoteTable(ready) + ")"
	d.Reasons["where"] = "other jobs are scheduled, blocked, claimed or failed; the relay needs SELECT on this table"
}
