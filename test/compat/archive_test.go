package compat

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/ops"
)

// archiving returns a configuration with an archive, or without retention if archive is "".
func archiving(archive string) string {
	if archive != "" {
		archive = "retention: {published: 1s, busy_percent: 100, max_latency: unlimited, archive: {" + archive + "}}"
	}
	return "\nsources:\n  - name: native\n    DATABASE\n    " + archive + "\ndestinations: [{name: native, WEBHOOK}]\n"
}

// Both before and after a migration, the current build reads the release's archives,
// replays from them, and adds to them.
func TestUpgradeArchives(t *testing.T) {
	t.Parallel()
	for _, database := range databases {
		t.Run(database, func(t *testing.T) {
			t.Parallel()
			d := newDeployment(t, database)
			formats := map[string]string{
				"jsonl":   archiving(fmt.Sprintf("dir: %q, format: jsonl", t.TempDir())),
				"parquet": archiving(fmt.Sprintf("dir: %q, format: parquet", t.TempDir())),
				"table":   archiving("table: true"),
			}
			d.migrate(secondRelease, "ops")
			user := d.restrict()
			d.configure(formats["table"])
			d.grant(user, "native", "--with", "insert")
			startRelay := func(b *build) func(os.Signal) error {
				d.configure(archiving("")) // only commands clean up, so that each event is in a known archive
				return d.startRelay(b)
			}

			stop := startRelay(secondRelease)
			for format, configuration := range formats {
				d.configure(configuration)
				d.app(secondRelease, "event", "NotMigrated", format+"-NotMigrated")
				d.app(secondRelease, "event", "Migrated", format+"-Migrated")
				awaitDelivered(d, format+"-NotMigrated", format+"-Migrated")
				cleanUp(d, secondRelease)
			}
			d.check(stop(os.Interrupt))
			d.operate(secondRelease, "native", "cleanup", "pause", "--reason", "upgrade")
			requireKept(t, storedValues(d, secondRelease, "native", "cleanup history"), storedValues(d, current, "native", "cleanup history"), "= upgrade")
			d.operate(current, "native", "cleanup", "resume")

			stop = startRelay(current)
			released := map[string]releasedArchives{}
			for _, migration := range []string{"NotMigrated", "Migrated"} {
				if migration == "Migrated" {
					d.migrate(current, "ops")
				}
				for format, configuration := range formats {
					d.configure(configuration)
					if migration == "NotMigrated" {
						released[format] = readArchives(d)
					}
					old := released[format]
					requireKept(t, old.values, storedValues(d, current, "native", old.commands...), ".verified = true", ".type = "+format+"-"+migration)
					preview := query[ops.Preview](d, current, "native", "replay", "--archive", strings.Join(old.names, ","),
						"--destination", "native", "--where", "key:"+migration, "--dry-run")
					d.operate(current, "native", "replay", "--token", preview.Token, "--reason", "upgrade")
					awaitDelivered(d, format+"-"+migration)
					cleanUp(d, current)
					if len(missing(storedArchives(d, current), old.names)) == 0 {
						t.Errorf("%s: cleanup added no archive to %q", format, old.names)
					}
				}
			}
			d.check(stop(os.Interrupt))
		})
	}
}

// storedArchives verifies and lists the archives in the configured storage. The command fails if the database
// records archives that are elsewhere, which is the case after this test changes the storage.
func storedArchives(d *deployment, b *build) (names []string) {
	out, err := execute(".", b.program(d.t, "outrider"), "archive", "verify", "-c", d.config, "-o", "json")
	var list struct {
		Archives []struct {
			Name, Record string
			Verified     bool
		}
	}
	if json.Unmarshal([]byte(out), &list) != nil {
		d.t.Fatalf("%v\n%s", err, out)
	}
	for _, a := range list.Archives {
		if a.Verified {
			names = append(names, a.Name)
		} else if a.Record != "missing" {
			d.t.Errorf("%s is damaged: %v", a.Name, err)
		}
	}
	return names
}

// releasedArchives has the commands that read the release's archives, and what the release reported.
type releasedArchives struct{ names, commands, values []string }

func readArchives(d *deployment) (r releasedArchives) {
	r.names = storedArchives(d, secondRelease)
	r.commands = []string{"archive verify " + strings.Join(r.names, " "), "archive restore " + strings.Join(r.names, " ")}
	r.values = storedValues(d, secondRelease, "native", r.commands...)
	return r
}

// cleanUp runs cleanup until every event has expired and is archived.
func cleanUp(d *deployment, b *build) {
	await(d.t, func() string {
		d.operate(b, "native", "cleanup", "run")
		var left int
		d.check(d.db.QueryRowContext(d.t.Context(), "select count(*) from outbox_events").Scan(&left))
		if left > 0 {
			return fmt.Sprint("the cleanup of ", left, " events")
		}
		return ""
	})
}
