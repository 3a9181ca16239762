package adopted_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/mystore"
)

var guides = map[string]string{"orders": "order-events.md", "events": "production.md"}

func TestGuidesShowTheTestedFiles(t *testing.T) {
	for folder, guide := range guides {
		file := doctest.Read(t, "examples/adopted/"+folder+"/outrider.yaml").Text
		if blocks := doctest.Read(t, "docs/guides/"+guide).Blocks("yaml"); len(blocks) == 0 || blocks[0].Code != file {
			t.Errorf("%s does not show %s/outrider.yaml", guide, folder)
		}
	}
}

func TestTaskQueueShowsTheExamplesProperties(t *testing.T) {
	file := doctest.Read(t, "examples/spring/websites-adopted/src/main/resources/application.properties").Text
	want := strings.Join(regexp.MustCompile(`(?m)^outrider\..*\n`).FindAllString(file, -1), "")
	if blocks := doctest.Read(t, "docs/guides/task-queue.md").Blocks("properties"); len(blocks) != 1 || blocks[0].Code != want {
		t.Errorf("task-queue.md does not show:\n%s", want)
	}
}

// configure copies an example's file, with ports that the system assigns, and without
// blackouts, which would make cleanup depend on the time of day.
func (e *example) configure(folder string, replacements ...string) {
	text := doctest.Read(e.t, "examples/adopted/"+folder+"/outrider.yaml").Text
	text = regexp.MustCompile(`(?m)^ +blackouts:\n.*\n`).ReplaceAllString(text, "")
	text = strings.NewReplacer(append(replacements, ":9477", ":0", ":9478", ":0")...).Replace(text)
	e.config = filepath.Join(e.t.TempDir(), "outrider.yaml")
	if err := os.WriteFile(e.config, []byte(patient.YAML(text)), 0o600); err != nil {
		e.t.Fatal(err)
	}
}

func (e *example) awaitRows(want int, from string) {
	e.t.Helper()
	testkit.Eventually(e.t, func() error {
		var n int
		if err := e.QueryRowContext(e.t.Context(), "select count(*) from "+from).Scan(&n); err != nil {
			e.t.Fatalf("%s: %v", from, err)
		}
		if n != want {
			return fmt.Errorf("%s has %d rows, want %d", from, n, want)
		}
		return nil
	})
}

// expire ages a table's finished rows, and requires retention to delete them.
// The relay's own first run must have ended, because only one runs at a time.
func (e *example) expire(table, finishedAt string) {
	e.t.Helper()
	e.awaitRows(1, "outbox_cleanup_runs where finished_at > 0")
	e.exec(fmt.Sprintf("update %s set %[2]s = %[2]s - interval '31' day", table, finishedAt))
	e.command("cleanup", "run")
	e.awaitRows(0, table)
}

func TestWebsites(t *testing.T) {
	const table = "website_category_classification_outbox"
	dsn := testdb.MySQL(t)
	db, err := mystore.OpenDB(dsn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	testdb.Script(t, db, "websites/mysql.sql")
	requests := make(chan string, 10)
	application := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, err := io.ReadAll(r.Body); err == nil && r.Method == http.MethodPost {
			requests <- string(body)
		}
	}))
	t.Cleanup(application.Close)
	t.Setenv("OUTRIDER_DB", dsn)
	t.Setenv("TASK_URL", application.URL)
	t.Setenv("WEBHOOK_SECRET", "whsec_"+strings.Repeat("A", 32))

	e := &example{DB: db, t: t}
	e.configure("websites")
	e.command("migrate", "up")
	e.command("cleanup", "run", "--dry-run")
	e.run()
	e.exec(`insert into ` + table + ` (id, website_id, status, attempt_count, created_at, version)
		values (uuid_to_bin(uuid()), uuid_to_bin('0198c0de-0000-7000-8000-000000000007'), 'PENDING', 0, now(6), 0)`)
	e.awaitRows(1, table+" where status = 'COMPLETED' and attempt_count = 1")
	if body := <-requests; !strings.Contains(body, "0198c0de-0000-7000-8000-000000000007") {
		t.Errorf("the request does not name the website: %s", body)
	}
	e.expire(table, "attempted_at")
}
