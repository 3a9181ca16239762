package examples

import (
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

var installNext = installer("next")

// TestNext builds one project several times, so its subtests run in sequence.
func TestNext(t *testing.T) {
	t.Parallel()
	const next = "node_modules/next/dist/bin/next"
	const standalone = `export default { output: "standalone" };`
	webpackStandalone := doctest.Read(t, "docs/reference/clients.md").Blocks("js")[0].Code
	for _, test := range []struct {
		name, config, bundler string
		onlyEnqueues          bool
	}{
		{name: "only enqueues", onlyEnqueues: true},
		{name: "defaults"},
		{name: "standalone", config: standalone},
		{name: "webpack", bundler: "--webpack"},
		{name: "webpack standalone", bundler: "--webpack", config: webpackStandalone},
	} {
		t.Run(test.name, func(t *testing.T) {
			d := deploy(t, installNext(t), testdb.Postgres)
			host, _, err := net.SplitHostPort(d.address)
			d.must(err)
			d.env = append(d.env, "DATABASE_URL="+d.dsn, "OUTRIDER_BIN=", "NEXT_TELEMETRY_DISABLED=1", "HOSTNAME="+host, "TMPDIR="+t.TempDir())
			if test.config != "" {
				file := filepath.Join(d.dir, "next.config.mjs")
				d.must(os.WriteFile(file, []byte(test.config), 0o600))
				t.Cleanup(func() { d.must(os.Remove(file)) })
			}
			status := "DONE"
			if test.onlyEnqueues {
				status = "PENDING"
				file := filepath.Join(d.dir, "instrumentation.js")
				d.must(os.Rename(file, file+".unused"))
				t.Cleanup(func() { d.must(os.Rename(file+".unused", file)) })
				d.output(os.Getenv("OUTRIDER_BIN"), "migrate", "up", "--set", "tasks")
			}
			build := []string{next, "build"}
			if test.bundler != "" {
				build = append(build, test.bundler)
			}
			d.output("node", build...)

			server := []string{next, "start", "--hostname", host}
			if test.config != "" {
				// Outside the project, the server finds only what the build has copied.
				dir := filepath.Join(t.TempDir(), "standalone")
				d.must(os.CopyFS(dir, os.DirFS(filepath.Join(d.dir, ".next/standalone"))))
				server = []string{filepath.Join(dir, "server.js")}
			}
			d.startApplication("node", server...)
			d.post(http.StatusNoContent, "/sites", "example")
			d.await(1, "outbox_tasks where status = '"+status+"'")
		})
	}
}
