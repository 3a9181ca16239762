package examples

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/test/slowapi"
)

func TestGuideShowsTheWebsitesHandler(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ guide, block, file string }{
		{"task-queue.md", "handler", "websites-adopted/src/main/kotlin/example/websites/Classification.kt"},
		{"spring.md", "handler", "websites/src/main/kotlin/example/websites/Classification.kt"},
		{"spring.md", "coroutine", "websites/src/main/kotlin/example/websites/WebsiteController.kt"},
		{"spring.md", "coroutine-test", "websites/src/test/kotlin/example/websites/WebsiteTest.kt"},
	} {
		code := strings.ReplaceAll(doctest.Read(t, "examples/spring/"+c.file).Text, "\n    ", "\n")
		shows := func(b doctest.Block) bool { return b.ID == c.block && strings.Contains(code, b.Code) }
		if !slices.ContainsFunc(doctest.Read(t, "docs/guides/"+c.guide).Blocks("kotlin"), shows) {
			t.Errorf("the block %s of %s is not part of %s", c.block, c.guide, c.file)
		}
	}
}

func TestSpringSlowAPI(t *testing.T) {
	testkit.Timed(t, "holds")
	t.Parallel()
	t.Run("outbox_tasks", func(t *testing.T) {
		t.Parallel()
		runSlowAPI(t, deploySpring(t, "websites", testdb.MySQL), slowapi.InOutboxTasks, 4)
	})
	t.Run("own table", func(t *testing.T) {
		testkit.FullOnly(t, "TestSpringSlowAPI/outbox_tasks")
		t.Parallel()
		d := deploySpring(t, "websites", testdb.MySQL)
		d.copyProject("websites-adopted")
		testdb.Script(t, d.db, "../../examples/adopted/websites/mysql.sql")
		mapping := doctest.Read(t, "docs/guides/task-queue.md").Blocks("yaml")[0].Code
		d.must(os.WriteFile(filepath.Join(d.dir, "src/main/resources/outrider.yaml"), []byte(mapping), 0o600))
		d.gradle("bootJar")
		runSlowAPI(t, d, slowapi.InOwnTable, 1)
	})
}

// runSlowAPI starts two instances of an example, whose properties have the given concurrency.
func runSlowAPI(t *testing.T, d *deployment, completed string, concurrency int) {
	t.Helper()
	api := slowapi.NewProvider(t)
	for range 2 {
		d.startWebsites(api)
	}
	slowapi.Run(t, api, slowapi.Application{
		DB: d.db, Completed: completed, Slots: 2 * concurrency,
		Add:    func(site, customer string) { d.post(http.StatusOK, "/websites?url="+site+"&customer="+customer, "") },
		Status: func() string { return string(d.output(d.launcher("websites"), "status")) },
	})
}

// startWebsites starts another instance, which then receives the deployment's requests.
func (d *deployment) startWebsites(api *slowapi.Provider) process {
	port := testdb.AssignedPort(d)
	d.address = fmt.Sprint("127.0.0.1:", port)
	return d.startSpring(fmt.Sprint("--server.port=", port), "--spring.application.name=websites", "--classifier.url="+api.URL(),
		"--outrider.worker.every=0s", "--outrider.worker.retry-delay="+slowapi.RetryDelay.String())
}
