package embedded

import (
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/config/dburl"
)

// with returns a copy with further names and values.
func (v View) with(pairs ...string) View {
	v = maps.Clone(v)
	for i := 0; i < len(pairs); i += 2 {
		v[pairs[i]] = pairs[i+1]
	}
	return v
}

func TestOnlyProofMakesTablesDifferent(t *testing.T) {
	t.Parallel()
	const base = "BASE TABLE"
	empty := View{"database": "shop", "started": "1", "cluster": "7", "read_only": "OFF", "schema 1": "s"}
	pg := empty.with("table s.outbox_tasks", base, "table s.jobs", base)
	my := View{"hostname": "a", "server_id": "1", "read_only": "OFF", "log_bin": "ON", "schema 1": "shop", "table shop.outbox_tasks": base}
	tasks, jobs := table{name: "outbox_tasks"}, table{name: "jobs", adopted: true}
	for name, c := range map[string]struct {
		app, own View
		table    table
		want     verdict
	}{
		"one server":                     {pg, pg, tasks, same},
		"another database":               {pg, pg.with("database", "other"), tasks, different},
		"another product":                {pg, my, tasks, different},
		"another cluster":                {pg, pg.with("started", "2", "cluster", "8"), tasks, different},
		"a hidden cluster":               {pg, pg.with("started", "2", "cluster", ""), tasks, inconclusive},
		"a standby":                      {pg.with("started", "2", "read_only", "ON"), pg, tasks, same},
		"a restored copy":                {pg, pg.with("started", "2"), tasks, inconclusive},
		"another schema":                 {pg, pg.with("schema 1", "public"), tasks, different},
		"later in the path":              {pg, pg.with("schema 1", "relay", "schema 2", "s"), tasks, same},
		"a view":                         {pg.with("schema 1", "v", "table v.outbox_tasks", "VIEW"), pg, tasks, inconclusive},
		"only the child finds it":        {pg.with("schema 1", "public"), pg, tasks, inconclusive},
		"to be created in the path":      {empty.with("schema 1", "app", "schema 2", "s"), empty, tasks, same},
		"to be created elsewhere":        {empty, empty.with("schema 1", "public"), tasks, different},
		"adopted, in another schema":     {pg, pg.with("schema 1", "o", "table o.jobs", base), jobs, different},
		"adopted, with a schema":         {pg, pg.with("schema 1", "o"), table{"s", "jobs", true}, same},
		"adopted, another data source":   {empty.with("database", "other"), pg, jobs, inconclusive},
		"MySQL, another database":        {my, my.with("schema 1", "other"), tasks, different},
		"MySQL, another case":            {my.with("schema 1", "Shop", "lower_case_table_names", "2"), my, tasks, same},
		"MySQL, cannot replicate":        {my, my.with("hostname", "b"), tasks, different},
		"MySQL, may replicate":           {my, my.with("hostname", "b", "server_id", "2"), tasks, inconclusive},
		"MySQL, a reader on one storage": {my.with("hostname", "b", "innodb_read_only", "ON"), my, tasks, inconclusive},
		"Galera":                         {my.with("wsrep_on", "ON"), my.with("hostname", "b", "wsrep_on", "ON"), tasks, inconclusive},
	} {
		if got := compareTable(side{View: c.app, address: "a"}, side{View: c.own, address: "b"}, c.table); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
	if got := compareTable(side{View: my}, side{View: my.with("hostname", "b")}, tasks); got != inconclusive {
		t.Errorf("two servers behind one address: got %d", got)
	}
}

func TestOnlyProofOfMissingTLSStops(t *testing.T) {
	t.Parallel()
	plain := View{"database": "shop", "started": "1", "ssl_cipher": ""}
	encrypted := plain.with("ssl_cipher", "AES")
	app := func(mode string, v View) Application {
		return Application{JDBC: dburl.JDBC{URL: "jdbc:postgresql://h/d?sslmode=" + mode}, View: v}
	}
	explicit, hidden := app("verify-full", encrypted), app("prefer", encrypted)
	explicit.Explicit, hidden.HiddenProperties = true, true
	for name, c := range map[string]struct {
		app  Application
		mode dburl.TLS
		own  View
		want verdict
	}{
		"an unreadable setting":          {app("disable", encrypted), dburl.TLSDisabled, plain, different},
		"the connections of a pooler":    {app("disable", encrypted), dburl.TLSDisabled, plain.with("pooled", "ON"), inconclusive},
		"another server":                 {app("disable", encrypted), dburl.TLSDisabled, plain.with("started", "2"), inconclusive},
		"only preferred":                 {app("prefer", encrypted), dburl.TLSPreferred, plain, inconclusive},
		"a proxy ends TLS":               {app("require", plain), dburl.TLSRequired, plain, same},
		"an explicit URL without TLS":    {explicit, dburl.TLSDisabled, plain, inconclusive},
		"an explicit URL verifies less":  {explicit, dburl.TLSVerifyCA, encrypted, inconclusive},
		"an explicit URL verifies too":   {explicit, dburl.TLSVerifyHost, encrypted, same},
		"a pool may ask for more checks": {hidden, dburl.TLSPreferred, encrypted, inconclusive},
	} {
		if got, problem := compareTLS(c.app, c.mode, c.own); got != c.want {
			t.Errorf("%s: got %d (%s), want %d", name, got, problem, c.want)
		}
	}
}

func TestStarterRunsTheSameStatements(t *testing.T) {
	t.Parallel()
	java, err := os.ReadFile("../../../clients/spring/src/main/java/dev/outrider/embedded/Observation.java")
	if err != nil {
		t.Fatal(err)
	}
	words := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	source := strings.ReplaceAll(words(string(java)), ` """`, `"""`) // a text block ends on a line of its own
	for _, statements := range viewStatements {
		for _, statement := range statements {
			if !strings.Contains(source, words(statement)+`"`) {
				t.Errorf("Observation.java lacks %s", statement)
			}
		}
	}
}

func TestRenewalReplacesFilesUnlessTheKeyDoesNotMatch(t *testing.T) {
	t.Parallel()
	l := &login{files: &certificateFiles{parent: t.TempDir()}}
	d := application().Database
	for _, c := range []struct {
		TLS   Certificates
		valid bool
		want  string
	}{{Certificates{CA: "first"}, true, "first"}, {Certificates{CA: "second"}, true, "second"}, {Certificates{CA: "third", Cert: "a", Key: "b"}, false, "second"}} {
		d.TLS = c.TLS
		err := l.renew(d)
		if got, _ := os.ReadFile(l.files.dir + "/database-ca.pem"); (err == nil) != c.valid || string(got) != c.want {
			t.Errorf("%s: the file has %q; error: %v", c.TLS.CA, got, err)
		}
	}
}
