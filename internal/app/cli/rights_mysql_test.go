package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/mystore"
)

// With exactly the grants of testdata/grants, each user of a MySQL does what it is
// for.
func TestRightsOnMySQL(t *testing.T) {
	t.Parallel()
	onKinds(t, testkit.Variants(t, "mysql", "mariadb"), func(t *testing.T, kind string) { rightsOnMySQL(t, emptyDatabases[kind](t)) })
}

func rightsOnMySQL(t *testing.T, dsn string) {
	t.Helper()
	db, err := mystore.OpenDB(dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	exec := func(sql string) {
		t.Helper()
		if _, err := db.Exec(sql); err != nil {
			t.Errorf("%s: %v", sql, err)
		}
	}
	name := testdb.DatabaseName(t, dsn)
	as := func(role string) string { // users are the server's: as unique as the database
		user := role + name[len(name)-12:]
		return strings.Replace(dsn, "//root@", "//"+user+":pw@", 1)
	}
	for _, role := range []string{"app", "relay", "operator"} {
		user := role + name[len(name)-12:]
		exec("create user " + user + " identified by 'pw'")
		defer exec("drop user " + user)
	}
	mustRun(t, "migrate", "up", "--db", dsn)
	for role, id := range map[string]string{"app": "mysql-app", "relay": "mysql-relay", "operator": "mysql-operator"} {
		names := strings.NewReplacer("shop.", name+".", "shop_"+role, role+name[len(name)-12:])
		for _, grant := range doctest.Statements(fixedGrants(t, id)) {
			exec(names.Replace(grant))
		}
	}

	app, err := mystore.OpenDB(as("app"))
	if err != nil {
		t.Fatal(err)
	}
	defer app.Close()
	outbox, err := outrider.New(outrider.Config{Dialect: outrider.MySQL})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 10 {
		e := outrider.Event{AggregateType: "order", AggregateID: fmt.Sprint("key-", i), Type: "Placed", Payload: []byte("{}")}
		if err := outbox.Add(t.Context(), outrider.WithoutTransaction(app), e); err != nil {
			t.Fatal(err)
		}
	}

	file := filepath.Join(t.TempDir(), "events")
	p := start(t, "run", "-c", writeConfig(t, fmt.Sprintf(`
listen: 127.0.0.1:0
metrics: {database_every: 1s}
sources: [{name: shop, mysql: {dsn: %q}}]
destinations:
- {name: orders, log: {file: %q}, routes: [{match: "aggregate_id:key-0", to: x}], from: earliest}
`, as("relay"), file)))
	operator := as("operator")
	testkit.Until(t, "nine events to fail", func() bool {
		return strings.Count(mustRun(t, "list", "--db", operator, "--state", "failed"), "no_target") == 9
	})
	for _, args := range [][]string{{"status"}, {"show", "3"}, {"migrate", "status"}, {"retry", "3"}, {"skip", "4"}} {
		mustRun(t, append(args, "--db", operator)...)
	}
	p.signal(t, os.Interrupt)
	if code := p.end(t); code != 0 || strings.Contains(p.said(), "denied") {
		t.Errorf("exit %d:\n%s", code, p.said())
	}
	if got := len(lines(t, file)); got != 1 {
		t.Errorf("%d events have arrived, not 1", got)
	}
}
