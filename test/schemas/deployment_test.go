package schemas

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

const order = `{"id": "ö-1", "total": 9007199254740993, "status": "PAID", "lines": [{"sku": "a", "quantity": 2}]}`

var badOrder = strings.Replace(order, ": 2", `: "two"`, 1)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// deployment is a working directory with outrider.yaml and the directory schemas.
type deployment struct {
	t       *testing.T
	db      *sql.DB
	dialect outrider.Dialect
	address string
}

func deploy(t *testing.T, source, destination string) *deployment {
	t.Helper()
	dir := t.TempDir()
	check(t, os.CopyFS(filepath.Join(dir, "schemas"), os.DirFS("../../schema/testdata")))
	t.Chdir(dir)
	t.Setenv("OUTRIDER_CONFIG", "outrider.yaml")
	d := &deployment{t: t, address: fmt.Sprint("127.0.0.1:", testdb.AssignedPort(t))}
	d.write("outrider.yaml", patient.YAML(fmt.Sprintf("listen: %s\nsources: [{name: shop, %s}]\ndestinations: [{name: out, from: earliest, retry: {max_attempts: 1}, %s}]\n",
		d.address, source, destination)))
	c, err := alldrivers.Link(config.Load("outrider.yaml"))
	check(t, err)
	d.expect("migrate up", "exit 0")
	d.expect("migrate up --set ops", "exit 0")
	d.db, d.dialect, err = drivers.OpenExistingDB(c.Sources[0])
	check(t, err)
	t.Cleanup(func() { d.db.Close() })
	return d
}

func postgres(t *testing.T) string {
	t.Helper()
	return fmt.Sprintf("postgres: {dsn: %q}", testdb.Postgres(t))
}

func (d *deployment) write(name, text string) { check(d.t, os.WriteFile(name, []byte(text), 0o600)) }

func (d *deployment) start() {
	done := make(chan int)
	go func() { done <- cli.Run(d.t.Context(), []string{"run"}, nil, io.Discard, d.t.Output()) }()
	d.t.Cleanup(func() { <-done })
}

func (d *deployment) add(key, eventType, version, payload string) {
	outbox, err := outrider.New(outrider.Config{Dialect: d.dialect})
	check(d.t, err)
	e := outrider.Event{AggregateType: "order", AggregateID: key, Type: eventType, Payload: []byte(payload)}
	check(d.t, outbox.Add(d.t.Context(), outrider.WithoutTransaction(d.db), e.WithSchemaVersion(version)))
}

// output runs a command, and returns its output and exit code with white space collapsed.
func (d *deployment) output(command string) string {
	ctx, cancel := context.WithTimeout(d.t.Context(), time.Minute)
	defer cancel()
	var out, errs strings.Builder
	code := cli.Run(ctx, strings.Fields(command), strings.NewReader(""), &out, &errs)
	return fmt.Sprint(strings.Join(strings.Fields(out.String()+errs.String()), " "), " exit ", code)
}

func containsAll(text string, wants []string) bool {
	return !slices.ContainsFunc(wants, func(want string) bool { return !strings.Contains(text, want) })
}

func (d *deployment) expect(command string, wants ...string) string {
	d.t.Helper()
	got := d.output(command)
	if !containsAll(got, wants) {
		d.t.Errorf("%s:\n got %s\nwant %q", command, got, wants)
	}
	return got
}

func (d *deployment) await(command string, wants ...string) {
	d.t.Helper()
	testkit.Eventually(d.t, func() error {
		if got := d.output(command); !containsAll(got, wants) {
			return fmt.Errorf("%s:\n got %s\nwant %q", command, got, wants)
		}
		return nil
	})
}

func (d *deployment) expectMetric(pattern string) {
	d.t.Helper()
	response, err := http.Get("http://" + d.address + "/metrics")
	check(d.t, err)
	defer response.Body.Close()
	if text, err := io.ReadAll(response.Body); !regexp.MustCompile(pattern).Match(text) {
		d.t.Errorf("no metric matches %s (%v)", pattern, err)
	}
}
