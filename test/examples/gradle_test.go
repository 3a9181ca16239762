package examples

import (
	"bytes"
	"encoding/json"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

var installGradle = installer("gradle")

// copyProject makes a new copy of an example the deployment's application.
func (d *deployment) copyProject(name string) {
	d.dir, d.jar = d.TempDir(), "build/libs/"+name+".jar"
	d.must(os.CopyFS(d.dir, os.DirFS("../../examples/spring/"+name)))
}

func (d *deployment) gradle(tasks ...string) {
	d.Helper()
	d.output(filepath.Join(installGradle(d), "gradle"), append(tasks, "--no-daemon", "-Pkotlin.compiler.execution.strategy=in-process",
		"-Dorg.gradle.jvmargs=-Xmx1g -XX:TieredStopAtLevel=1 -XX:+UseSerialGC")...)
}

// buildWithGradle builds the jar, and runs the application's delivery test.
func (d *deployment) buildWithGradle() {
	d.Helper()
	d.gradle("test", "bootJar")
	d.expect(1, "websites where category = 'about new.example'")
}

func TestSpringWithGradle(t *testing.T) {
	d, _ := deployWebsites(t)
	d.copyProject("websites")
	d.buildWithGradle()
	d.startSpring()
	d.addWebsites(0, 3)
	d.await(4, "websites where category = concat('about ', url)")
}

func TestSpringKeepsItsOwnTable(t *testing.T) {
	const table = "website_category_classification_outbox"
	d, api := deployWebsites(t)
	d.copyProject("websites-adopted")
	testdb.Script(t, d.db, "../../examples/adopted/websites/mysql.sql")
	mapping := d.output(os.Getenv("OUTRIDER_BIN"), "adopt", "--embedded", "--db", d.dsn, "--table", table)
	mapping = bytes.Replace(mapping, []byte("failed: FAILED}"), []byte("failed: FAILED, discarded: COMPLETED}"), 1)
	d.must(os.WriteFile(filepath.Join(d.dir, "src/main/resources/outrider.yaml"), mapping, 0o600))
	d.leaveDDLToFlyway()
	d.buildWithGradle()
	d.classifyThroughCrashes(api, 1, taskTable{
		name: table, done: "COMPLETED", attempts: "attempt_count",
		expireClaims: "attempted_at = attempted_at - interval 1 day where status = 'PROCESSING'",
	})

	d.exec("update " + table + " set status = 'FAILED', last_error_message = 'the key has expired' limit 1")
	launcher := d.launcher("websites")
	if out := d.output(launcher, "failures"); !bytes.Contains(out, []byte("the key has expired")) {
		t.Errorf("the failure is not listed:\n%s", out)
	}
	var preview struct{ Token string }
	d.must(json.Unmarshal(d.output(launcher, "redrive", "--all", "--dry-run", "-o", "json"), &preview))
	d.output(launcher, "redrive", "--token", preview.Token, "--reason", "API key renewed")
	d.await(0, table+" where status <> 'COMPLETED'")
	d.output(launcher, "doctor")
}

// leaveDDLToFlyway gives the application a login that can only read and write rows.
func (d *deployment) leaveDDLToFlyway() {
	owner, err := url.Parse(d.dsn)
	d.must(err)
	password, _ := owner.User.Password()
	user := "u" + outrider.NewID()[24:]
	d.exec("create user " + user + " identified by 'secret1'")
	d.Cleanup(func() { _, _ = d.db.Exec("drop user " + user) })
	d.exec("grant select, insert, update, delete, lock tables on `" + owner.Path[1:] + "`.* to " + user)
	d.env = append(d.env, "SPRING_FLYWAY_USER="+owner.User.Username(), "SPRING_FLYWAY_PASSWORD="+password,
		"SPRING_DATASOURCE_USERNAME="+user, "SPRING_DATASOURCE_PASSWORD=secret1")
}

// launcher returns the documented path for an application that has started.
func (d *deployment) launcher(name string) string {
	for _, variable := range d.env {
		if directory, ok := strings.CutPrefix(variable, "OUTRIDER_EMBEDDED_DIRECTORY="); ok {
			if found, _ := filepath.Glob(directory + "/outrider-*/outriderctl-" + name); len(found) == 1 {
				return found[0]
			}
		}
	}
	d.Fatal("the application has no launcher")
	return ""
}
