package compat

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

var databases = []string{"Postgres", "MySQL", "SQLite"}

// onVariants runs a parallel subtest for each database and migration. The short form runs only the named ones.
func onVariants(t *testing.T, databases, migrations, short []string, test func(t *testing.T, database, migration string)) {
	t.Helper()
	for _, database := range databases {
		for _, migration := range migrations {
			if name := database + "/" + migration; testkit.Full() || slices.Contains(short, name) {
				t.Run(name, func(t *testing.T) {
					t.Parallel()
					test(t, database, migration)
				})
			}
		}
	}
}

// undelivered has the states that a running relay must leave unchanged.
var undelivered = map[string]string{"failed": "FAILED", "blocked": "PENDING: held behind 2", "waiting": "PENDING: retry", "delayed": "PENDING: due later"}

func TestUpgrade(t *testing.T) {
	t.Parallel()
	migrations := []string{"NotMigrated", "MigratedFirst", "MigratedWhileRunning"}
	onReleases(t, testkit.Form(slices.Compact([]*build{olderSchema, releases[len(releases)-1]}), releases), func(t *testing.T, released *build) {
		short := []string{"MySQLStream/NotMigrated"}
		if released == olderSchema {
			short = append(short, "Postgres/MigratedFirst", "MySQL/MigratedWhileRunning", "SQLite/MigratedFirst")
		}
		layouts := databases
		if !released.before(thirdRelease) {
			layouts = append([]string{"MySQLStream"}, databases...)
		}
		onVariants(t, layouts, migrations, short, func(t *testing.T, database, migration string) {
			d := newDeployment(t, database)
			populate(d, released)
			before := d.list(released)
			if migration == "MigratedFirst" {
				d.migrate(current)
			}
			d.migrateAsAdvised(released)
			requireSameEntries(t, released, before, d.list(current))
			stop := resume(d, current)
			if migration == "MigratedWhileRunning" {
				d.migrate(current)
			}
			d.enqueue(released, "b", "last") // Applications may upgrade later than relays.
			redrive(d, current)
			if err := stop(os.Interrupt); err != nil {
				t.Errorf("relay shutdown: %v", err)
			}
		})
	})
}

// TestMainPath runs the same scenario with the current build only, so it also
// works on server versions that the release does not support.
func TestMainPath(t *testing.T) {
	t.Parallel()
	for _, database := range testkit.Form([]string{"Postgres"}, databases) {
		t.Run(database, func(t *testing.T) {
			t.Parallel()
			d := newDeployment(t, database)
			if database == "Postgres" {
				d.exec("create publication everything for all tables")
			}
			populate(d, current)
			resume(d, current)
			d.enqueue(current, "b", "last")
			redrive(d, current)
			if mapping := current.run(t, "outrider", "adopt", "--db", d.dsn, "--table", "shop_outbox"); !strings.Contains(mapping, "published: SENT") {
				t.Errorf("adopt did not map the status column:\n%s", mapping)
			}
		})
	}
}

// populate leaves events and tasks in every state, and the claims of a crashed relay.
func populate(d *deployment, b *build) {
	d.migrate(b)
	d.app(b, "inbox", "seen")
	d.app(b, "task", "task-published")
	d.app(b, "task", "task-failed")
	d.app(b, "work", "2", "task-failed")
	d.enqueue(b, "a", "published")
	d.enqueue(b, "b", "failed")
	d.enqueue(b, "b", "blocked")
	d.enqueue(b, "c", "waiting")
	d.app(b, "event", "d", "native-delayed", "10h")
	stop := d.startRelay(b)
	d.awaitStates(b, undelivered)

	d.enqueue(b, "a", "inflight")
	testkit.Until(d.t, "one request from each source", func() bool { return d.webhook.hanging.Load() >= 2 })
	_ = stop(os.Kill) // The error only reports the signal.
	requireDelivered(d, "published")
	d.enqueue(b, "a", "pending")
	d.app(b, "task", "task-pending")
	d.webhook.repaired.Store(true)
}

// resume starts a relay, which must deliver the unfinished events and no others.
func resume(d *deployment, b *build) (stop func(os.Signal) error) {
	d.app(b, "task", "task-pending") // A duplicate of an unfinished task is ignored.
	requireOutput(d, b, "task-pending", "work", "1")
	d.enqueue(b, "a", "new")
	stop = d.startRelay(b)
	d.awaitStates(b, undelivered)
	requireDelivered(d, "inflight", "pending", "new")
	return stop
}

// redrive resolves every failure with operator commands, and checks the inbox.
func redrive(d *deployment, b *build) {
	entries := d.list(b)
	for _, source := range []string{"native", "adopted"} {
		d.operate(b, source, "retry", "--key", "b")
		d.operate(b, source, "skip", "--as-published", entries[source+"-waiting"].Row)
	}
	d.operate(b, "task", "retry", "--all", "--yes")
	requireOutput(d, b, "task-failed", "work", "1")
	d.awaitStates(b, map[string]string{"delayed": "PENDING: due later", "waiting": "DISCARDED"})
	requireDelivered(d, "failed", "blocked", "last")
	requireOutput(d, b, "true", "inbox", "seen")
	requireOutput(d, b, "false", "inbox", "unseen")
}

func requireOutput(d *deployment, b *build, want string, args ...string) {
	d.t.Helper()
	if got := d.app(b, args...); got != want {
		d.t.Errorf("app %v printed %q, want %q", args, got, want)
	}
}

// requireDelivered checks each source's first deliveries since the previous call.
func requireDelivered(d *deployment, want ...string) {
	d.t.Helper()
	accepted := d.webhook.take()
	for _, source := range []string{"native", "adopted"} {
		var got []string
		for _, payload := range accepted {
			if name, ok := strings.CutPrefix(payload, source+"-"); ok && !slices.Contains(got, name) {
				got = append(got, name)
			}
		}
		if !slices.Equal(got, want) {
			d.t.Errorf("source %s delivered %q, want %q", source, got, want)
		}
	}
}
