package examples

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

var installGradle = installer("gradle")

// copyProject makes a new copy of an example the deployment's application.
func (d *deployment) copyProject(name string) {
	d.dir, d.jar = d.TempDir(), "build/libs/"+name+".jar"
	d.must(os.CopyFS(d.dir, os.DirFS("../../examples/spring/"+name)))
}

// buildWithGradle builds the jar, and runs the application's delivery test.
func (d *deployment) buildWithGradle() {
	d.Helper()
	d.output(filepath.Join(installGradle(d), "gradle"), "--no-daemon", "-Pkotlin.compiler.execution.strategy=in-process",
		"-Dorg.gradle.jvmargs=-Xmx1g -XX:TieredStopAtLevel=1 -XX:+UseSerialGC", "test", "bootJar")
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
	mapping := d.output(os.Getenv("OUTRIDER_BIN"), "adopt", "--db", d.dsn, "--table", table)
	d.must(os.WriteFile(filepath.Join(d.dir, "src/main/resources/outrider.yaml"), mapping, 0o600))
	d.buildWithGradle()
	d.classifyThroughCrashes(api, 1, taskTable{
		name: table, done: "COMPLETED", attempts: "attempt_count",
		expireClaims: "attempted_at = attempted_at - interval 1 day where status = 'PROCESSING'",
	})
}
