package config

import (
	"strings"
	"testing"
)

const (
	workerURL   = "url: https://app.example.com/tasks"
	taskMapping = "table: {name: jobs, status: {publishing: RUN, failed: FAIL}, claimed_at: at, attempts: n}"
)

func parseWorker(source, worker, rest string) (*Config, error) {
	return Parse("f", []byte("sources:\n- name: shop\n  sqlite: {path: x}\n  "+source+"\nworkers:\n- {name: w, "+worker+"}\n"+rest), environment)
}

func TestWorkerSelectsItsTable(t *testing.T) {
	for _, test := range []struct{ source, rest, label, table string }{
		{"", "", "shop", "outbox_tasks"},
		{taskMapping, "", "shop", "jobs"},
		{"", "destinations: [{name: d, log: {}}]", "shop.tasks", "outbox_tasks"},
	} {
		c, err := parseWorker(test.source, workerURL, test.rest)
		if err != nil {
			t.Fatal(err)
		}
		tables := c.WithTaskTables(c.Sources...)
		if s := tables[len(tables)-1]; !s.IsTasks() || s.Label() != test.label || s.Table.Name != test.table {
			t.Errorf("%+v: got table %s of %s", test, s.Table.Name, s.Label())
		}
	}
}

func TestWorkerTypesAndRates(t *testing.T) {
	c, err := parseWorker("", workerURL+", rate: 120/m, instance_rate: 0.5, prefetch: 3, types: [A, {name: B, rate: 3600 / hour}]", "")
	if err != nil {
		t.Fatal(err)
	}
	if w := c.Workers[0]; w.Rate.PerSecond != 2 || w.InstanceRate.PerSecond != 0.5 || w.Prefetch != 3 || w.Types[0] != (TaskType{Name: "A"}) || w.Types[1] != (TaskType{Name: "B", Rate: Rate{1, "3600/hour"}}) {
		t.Errorf("got %+v", w)
	}
}

func TestWorkerProblems(t *testing.T) {
	for _, test := range []struct{ source, worker, rest, want string }{
		{"", "url: null", "", "enter the URL"},
		{"", `url: "http://{type}/x"`, "", "fixed host"},
		{"", "url: http://u:p@example.com/", "", "must not contain credentials"},
		{"", "url: http://localhost:8080/", "", `allow: ["127.0.0.1/32"]`},
		{"", workerURL + ", rate: NaN", "", "expected a rate"},
		{"", workerURL + ", rate: 0", "", "expected a rate"},
		{"", workerURL + ", rate: 5/week", "", "expected a rate"},
		{"", workerURL + ", prefetch: 1, every: 1s", "", "prefetch: cannot be combined with every"},
		{"", workerURL + ", prefetch: 10001", "", "10000"},
		{"", workerURL + ", http: {success: [500]}", "", "from 200 to 299"},
		{"", workerURL + ", source: shoq", "", `did you mean "shop"`},
		{"", workerURL + ", types: [{name: A, concurrency: 2}]", "", "must not exceed"},
		{"", workerURL, "- {name: v, types: [A], " + workerURL + "}", "has several workers"},
		{"", workerURL + ", types: [A]", "- {name: v, types: [A], " + workerURL + "}", "already listed"},
		{"", workerURL, "destinations: [{name: w, log: {}}]", "used twice"},
		{"retention: {published: 1d}", workerURL, "", "retention.tasks"},
		{"heartbeat: {}", workerURL, "", "requires a destination"},
		{"table: {name: jobs}", workerURL, "", "must map status.publishing"},
		{taskMapping, workerURL, "destinations: [{name: d, log: {}}]", "compete for its rows"},
		{taskMapping, workerURL + ", timeout: 10m", "", "stuck_after"},
		{taskMapping, workerURL + ", types: [A]", "", "matches no task"},
	} {
		if _, err := parseWorker(test.source, test.worker, test.rest); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%+v: got %v", test, err)
		}
	}
}
