package compat

import (
	"os"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// convertedRelease is the last release whose SQL files Git for Windows converts.
var convertedRelease = newRelease("6d95986-crlf")

func TestDatabaseOfAConvertedClone(t *testing.T) {
	t.Parallel()
	const sets = "stream,rows,tasks,inbox,ops"
	for _, database := range testkit.Form([]string{"Postgres"}, databases) {
		t.Run(database, func(t *testing.T) {
			t.Parallel()
			d := newDeployment(t, database)
			for set := range strings.SplitSeq(sets, ",") {
				_, err := execute(".", convertedRelease.program(t, "outrider"), "migrate", "up", "--db", d.dsn, "--set", set)
				if database != "MySQL" { // where only the migrations with a single statement succeed
					d.check(err)
				}
			}
			if _, err := execute(".", seventhRelease.program(t, "outrider"), "migrate", "status", "--db", d.dsn); err == nil {
				t.Fatal("the unconverted release accepts the database, so the build was not converted")
			}

			d.migrate(current, "ops")
			if status := current.run(t, "outrider", "migrate", "status", "--db", d.dsn, "--set", sets); strings.Contains(status, "was added") {
				t.Errorf("unchanged tables are reported as changed:\n%s", status)
			}
			// The history then has both kinds of checksum.
			current.run(t, "outrider", "migrate", "down", "--db", d.dsn, "--set", "stream", "--to", "1")
			d.migrate(current)
			d.enqueue(current, "a", "first")
			stop := d.startRelay(current)
			awaitDelivered(d, "native-first", "adopted-first")
			d.check(stop(os.Interrupt))
		})
	}
}
