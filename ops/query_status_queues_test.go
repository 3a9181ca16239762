package ops

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/opskit/pauses"
	"github.com/outrider-dev/outrider/ops/internal/drain"
	"github.com/outrider-dev/outrider/store"
)

func TestEstimatesSayWhatIsKnown(t *testing.T) {
	const limits = `"settings":[{"destination":"w","type":"A"}],"limits":[{"type":"A","concurrency":2,"worker_concurrency":2`
	const usage = `"usage":[{"worker":"w","slot_ns":{"A":4000000000}`
	const measured = limits + `}],` + usage + `}]`
	sixty := store.Count{N: 60}
	for name, c := range map[string]struct {
		report, want string
		backlog      store.DestinationStatus
		tasks        store.Count
	}{
		"measured":       {report: measured, want: "concurrency: 2, in about 2m00s"},
		"every":          {report: limits + `,"every_ns":60000000000}],` + usage + `}]`, want: "every: 1m, in about 32m00s"},
		"only numbers":   {report: limits + `,"rate":0.5}]`, want: "rate: 30/m, in at least 2m00s"},
		"only per group": {report: limits + `,"group_rate":1,"written_group_rate":"60/min"}]`, want: "group_rate: 60/min, in at least 1m00s"},
		"unmeasured":     {report: limits + `}]`, want: "no estimate: no worker has reported how long"},
		"no worker":      {want: "no estimate: no running worker"},
		"other type":     {report: `"limits":[{"type":"B"}]`, want: "no estimate: no known worker runs this type"},
		"paused":         {report: measured + `,"applied":{"w":1}`, want: "no estimate: the worker is paused"},
		"table paused":   {report: measured + `,"applied":{"tasks":1}`, want: "no estimate: the worker is paused"},
		"other paused":   {report: measured + `,"applied":{"other":1}`, want: "in about 2m00s"},
		"stalled":        {report: limits + `}],` + usage + `,"stalled":true}]`, want: "no estimate: the running tasks take much longer"},
		"outage":         {report: limits + `}],` + usage + `,"waits":[{"reason":"outage"}]}]`, want: ", no estimate: the application is unavailable"},
		"reload":         {report: limits + `}],` + usage + `,"waits":[{"reason":"reload"}]}]`, want: "concurrency: 2, in about 2m00s"},
		"reported limit": {report: limits + `}],"usage":[{"worker":"w","waits":[{"reason":"concurrency"}]}]`, want: "concurrency: 2, no estimate"},
		"minimum":        {report: measured, tasks: store.Count{N: 60, Estimate: true}, want: "in at least 2m00s"},
		"sampled":        {report: measured, tasks: store.Count{N: 60, Estimate: true, Approximate: true}, want: "in roughly 2m00s"},
		"type held":      {report: measured, backlog: store.DestinationStatus{HeldTypes: map[string]time.Duration{"A": time.Minute}}, want: "the type is held for 1m00s"},
		"group held": {report: measured, backlog: store.DestinationStatus{HeldGroups: []store.GroupHold{{Type: "A", Group: "g", Remaining: time.Minute}}},
			want: "no estimate: the group is held for 1m00s"},
	} {
		if c.tasks.N == 0 {
			c.tasks = sixty
		}
		c.backlog.Name, c.backlog.Queues = "tasks", []store.TaskQueue{{Type: "A", Group: "g", Tasks: c.tasks}}
		w := &queueWorkers{backlog: c.backlog, samples: &processReports{}, limits: map[[2]string]*drain.Limit{}}
		if c.report != "" {
			report := &pauses.Report{Release: "0.11.0"}
			if err := json.Unmarshal([]byte("{"+c.report+"}"), report); err != nil {
				t.Fatal(name, err)
			}
			w.workers = newReportedWorkers([]process{{report: report}}, w.samples, "tasks")
		}
		backlogs := typeBacklogs(c.backlog, w)
		drain.Run(flowsOf(backlogs))
		described := backlogs[0].describe()
		for _, q := range []Queue{described.Queue, described.Groups[0]} {
			if got := fmt.Sprint(q.Limit, ", ", q.Outlook()); !strings.Contains(got, c.want) {
				t.Errorf("%s: got %q for %s", name, got, q.Where)
			}
		}
	}
}
