package combined

import (
	"net/http"
	"net/url"
	"testing"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// TestPooler runs the scenario with every Outrider process behind a transaction pooler. Each role
// has one server connection, so the test hangs if a transaction waits for another of its process.
func TestPooler(t *testing.T) {
	t.Parallel()
	for _, v := range []variant{
		{Kind: native, Archive: "table", Schema: separateSchema},
		{Kind: adopted, Archive: "jsonl", Schema: separateSchema},
		{Kind: triggerCapture, Archive: "jsonl"},
		{Kind: tasks, Archive: "table"},
	} {
		v.Dialect = "postgres"
		t.Run(v.Kind, func(t *testing.T) {
			t.Parallel()
			if v.Kind != native {
				testkit.FullOnly(t, "TestPooler/native")
			}
			runScenario(t, v, (*deployment).usePooler)
		})
	}
}

func TestEmbeddedThroughPooler(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{native, tasks} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			d := &deployment{t: t, dir: t.TempDir(), client: &http.Client{}}
			d.db = newDatabase(t, variant{Kind: kind, Dialect: "postgres"}, "")
			d.usePooler()
			e := &embedded{deployment: d, kind: kind, schema: "Outbox", token: access.NewToken()}
			e.start()
			e.add("first")
			e.awaitEffects(1)
			e.awaitCount(e.table(), 0) // retention
		})
	}
}

func (d *deployment) usePooler() {
	size := "1"
	if d.settings.Kind == triggerCapture {
		size = "2" // its installation holds a lock in a second transaction
	}
	address, err := url.Parse(testdb.NewPgBouncer(d.t, d.db.dsn(superuser), "default_pool_size = "+size).DSN)
	check(d.t, err)
	d.db.url = address
	d.settings.AdminPort, d.settings.MetricsPort = testdb.AssignedPort(d.t), testdb.AssignedPort(d.t)
}
