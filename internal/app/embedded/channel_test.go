package embedded

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/taskkit/taskcall"
	"github.com/outrider-dev/outrider/internal/testkit"
)

func jobSettings() Settings {
	return Settings{Tasks: &Tasks{Handlers: []Handler{{Type: "Job"}}}, Options: Options{Prefetch: "5", RetryDelay: "1h"}}
}

func TestOutcomesFlowAfterAStop(t *testing.T) {
	t.Parallel()
	s := newShop(t, "postgres")
	in := s.launch(jobSettings(), func(in *instance, c parentCall) taskcall.Outcome {
		in.send(request{Stop: true})
		return taskcall.Outcome{Kind: taskcall.Done, Message: "done for " + c.Headers["tenant"]}
	})
	in.await("ready ")
	s.exec(`insert into outbox_tasks (task_type, headers) values ('Job', '{"Tenant": "café"}')`)
	in.awaitEnd(true)
	s.awaitOutput("done for café", "show", "1")
}

func TestDeathOfTheParentLosesOnlyStartedTasks(t *testing.T) {
	t.Parallel()
	s := newShop(t, "postgres")
	in := s.launch(jobSettings(), func(in *instance, _ parentCall) taskcall.Outcome { return in.die() })
	in.await("ready ")
	s.exec(`insert into outbox_tasks (task_type) values ('Job'), ('Job'), ('Job')`)
	in.awaitEnd(true)
	var got string
	err := s.db.QueryRowContext(t.Context(), `select string_agg(concat(status, ' ', attempts), ', ' order by id) from outbox_tasks`).Scan(&got)
	if want := "PENDING 1, PENDING 0, PENDING 0"; err != nil || got != want {
		t.Errorf("got %q and %v, want %q", got, err, want)
	}
	s.awaitOutput("connection lost", "show", "1")
}

func TestDoctorProbesThroughTheChannel(t *testing.T) {
	t.Parallel()
	s, settings, directory := newShop(t, "postgres"), jobSettings(), t.TempDir()
	settings.Launcher = &LauncherSettings{Directory: directory, Name: "shop"}
	settings.Listeners = []Listener{{Name: "view"}}
	in := s.launch(settings, func(*instance, parentCall) taskcall.Outcome {
		return taskcall.Outcome{Kind: taskcall.Done, Message: "Other\n"}
	})
	in.handlesProbes.Store(true)
	in.await("ready ")
	s.exec(`insert into outbox_tasks (task_type, available_at) values ('Job', now() + interval '1 hour')`)
	testkit.Until(t, "doctor reports the type that the probe lacks", func() bool {
		output, _ := exec.CommandContext(t.Context(), filepath.Join(directory, "outriderctl-shop"), "doctor").CombinedOutput() // it fails with a finding
		if strings.Contains(string(output), "destination-unavailable") {
			t.Fatal(string(output))
		}
		return strings.Contains(string(output), "type-unserved")
	})
	in.shutDown()
}

func TestErrorNamesTheTypeAndNoEndpoint(t *testing.T) {
	t.Parallel()
	s, settings := newShop(t, "postgres"), jobSettings()
	settings.Tasks.Handlers[0].MaxAttempts = new(1)
	in := s.launch(settings, func(*instance, parentCall) taskcall.Outcome {
		return taskcall.Outcome{Kind: taskcall.Retry, Message: "the API answered 500"}
	})
	in.await("ready ")
	s.exec(`insert into outbox_tasks (task_type) values ('Job'), ('Job')`)
	s.awaitOutput("2 Job tasks have failed: the handler reported an error: the API answered 500", "status")
	failures := s.operate("failures", "--tasks")
	in.shutDown()
	if !strings.Contains(failures, " Job\n") || strings.Contains(failures+s.operate("show", "1")+in.text(), " endpoint") {
		t.Errorf("got:\n%s\n%s", failures, in.text())
	}
	if strings.Contains(in.text(), "answered 500") {
		t.Errorf("the child has logged the handler's text:\n%s", in.text())
	}
}
