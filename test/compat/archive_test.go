package compat

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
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
	onReleases(t, upgradesSince(secondRelease), testUpgradeArchives)
}

func testUpgradeArchives(t *testing.T, released *build) {
	t.Helper()
	for _, database := range testkit.Form([]string{"Postgres"}, databases) {
		t.Run(database, func(t *testing.T) {
			t.Parallel()
			d := newDeployment(t, database)
			formats := map[string]string{
				"jsonl":   archiving(fmt.Sprintf("dir: %q, format: jsonl", t.TempDir())),
				"parquet": archiving(fmt.Sprintf("dir: %q, format: parquet", t.TempDir())),
				"table":   archiving("table: true"),
			}
			d.migrate(released, "ops")
			user := d.restrict()
			d.configure(formats["table"])
			d.grant(released, user, "native", "--with", "insert")
			startRelay := func(b *build) func(os.Signal) error {
				d.configure(archiving("")) // only commands clean up, so that each event is in a known archive
				return d.startRelay(b)
			}

			stop := startRelay(released)
			for format, configuration := range formats {
				d.configure(configuration)
				d.app(released, "event", "NotMigrated", format+"-NotMigrated")
				d.app(released, "event", "Migrated", format+"-Migrated")
				awaitDelivered(d, format+"-NotMigrated", format+"-Migrated")
				cleanUp(d, released)
			}
			d.check(stop(os.Interrupt))
			d.operate(released, "native", "cleanup", "pause", "--reason", "upgrade")
			history, archives := storedValues(d, released, "native", "cleanup history"), map[string]releasedArchives{}
			for format, configuration := range formats {
				d.configure(configuration)
				archives[format] = readArchives(d, released)
			}
			d.migrateAsAdvised(released)
			requireKept(t, history, storedValues(d, current, "native", "cleanup history"), "= upgrade")
			d.operate(current, "native", "cleanup", "resume")

			stop = startRelay(current)
			for _, migration := range []string{"NotMigrated", "Migrated"} {
				if migration == "Migrated" {
					d.migrate(current, "ops")
				}
				for format, configuration := range formats {
					d.configure(configuration)
					old := archives[format]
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

// During a rolling upgrade or after a rollback, a release must read a new Parquet archive, and keep archiving.
func TestReleaseMeetsNewParquetArchive(t *testing.T) {
	t.Parallel()
	onReleases(t, upgradesSince(thirdRelease), testReleaseMeetsNewParquetArchive)
}

func testReleaseMeetsNewParquetArchive(t *testing.T, released *build) {
	t.Helper()
	d, dir := newDeployment(t, "SQLite"), t.TempDir()
	d.migrate(released, "ops")
	d.configure(archiving(""))
	stop := d.startRelay(released)
	d.configure(archiving(fmt.Sprintf("dir: %q, format: parquet", dir)))
	for i, b := range []*build{current, released} {
		name := fmt.Sprint("parquet-", i)
		d.app(released, "event", "Key", name)
		awaitDelivered(d, name)
		cleanUp(d, b)
	}
	d.check(stop(os.Interrupt))
	for _, command := range []string{"archive verify", "archive restore --all", "replay --from-archive --all --destination native --dry-run"} {
		released.run(t, "outrider", append(strings.Fields(command), "-c", d.config)...)
	}
	want := d.operate(current, "native", "archive", "restore", "--all")
	downgradeArchive(d, dir, storedArchives(d, released)[0])
	if upgraded := query[struct{ Upgraded []string }](d, current, "native", "archive", "upgrade", "--all").Upgraded; len(upgraded) != 1 {
		t.Errorf("upgraded %q, want the archive in format 1", upgraded)
	}
	if got := d.operate(current, "native", "archive", "restore", "--all"); got != want || strings.Count(got, `"parquet-`) < 2 {
		t.Errorf("restored\n%s\nwant both events as in\n%s", got, want)
	}

	for _, name := range storedArchives(d, current) {
		downgradeArchive(d, dir, name)
	}
	if names := storedArchives(d, released); len(names) != 2 {
		t.Errorf("the release verified %q", names)
	}
}

// downgradeArchive converts a Parquet archive to format 1, with the guide's steps for a rollback.
func downgradeArchive(d *deployment, dir, name string) {
	path := filepath.Join(dir, "native", name)
	d.check(os.Rename(filepath.Join(dir, "native/parquet", name+".parquet"), path+".parquet"))
	manifest, err := os.ReadFile(path + ".manifest.json")
	d.check(err)
	d.check(os.WriteFile(path+".manifest.json", bytes.Replace(manifest, []byte(`"version": 2`), []byte(`"version": 1`), 1), 0o600))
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

func readArchives(d *deployment, released *build) (r releasedArchives) {
	r.names = storedArchives(d, released)
	r.commands = []string{"archive verify " + strings.Join(r.names, " "), "archive restore " + strings.Join(r.names, " ")}
	r.values = storedValues(d, released, "native", r.commands...)
	return r
}

// cleanUp runs cleanup until every event has expired and is archived.
func cleanUp(d *deployment, b *build) {
	testkit.Until(d.t, "the cleanup of all events", func() bool {
		d.operate(b, "native", "cleanup", "run")
		return d.count("select 1 from outbox_events") == 0
	})
}
