package cli

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/mystore"
)

// galeraProvider is in Debian's package galera-4.
const galeraProvider = "/usr/lib/galera/libgalera_smm.so"

// ownMariaDB starts a server with the given options.
func ownMariaDB(t *testing.T, options ...string) *testdb.MySQLServer {
	t.Helper()
	server := testdb.InitMySQLServer(t, testdb.MariaDB(t), t.TempDir())
	t.Cleanup(server.Kill)
	server.Start(t, options...)
	return server
}

// startListeners returns the output of an embedded child, which it stops once that is ready.
func startListeners(t *testing.T, dsn, listeners string) (output string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), testkit.Program(t), "embedded")
	input, inputErr := cmd.StdinPipe()
	pipe, pipeErr := cmd.StdoutPipe()
	if err := errors.Join(inputErr, pipeErr, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	fmt.Fprintf(input, `{"mode": "run", "dsn": %q, "create_tables": true, "listeners": [%s]}`+"\n", dsn, listeners)
	for lines := bufio.NewScanner(pipe); lines.Scan(); {
		if output += "\n" + lines.Text(); strings.HasPrefix(lines.Text(), "ready ") {
			input.Close()
		}
	}
	return fmt.Sprint(output, "\n", cmd.Wait())
}

func TestOneNodeOfGalera(t *testing.T) {
	t.Parallel()
	if _, err := os.Stat(galeraProvider); err != nil && os.Getenv(testdb.EnvRequire) == "" {
		t.Skip(err)
	}
	server := ownMariaDB(t, "--wsrep-on=ON", "--wsrep-provider="+galeraProvider, "--wsrep-cluster-address=gcomm://", "--wsrep-node-address=127.0.0.1",
		"--innodb-autoinc-lock-mode=2", fmt.Sprintf("--wsrep-provider-options=gmcast.listen_addr=tcp://127.0.0.1:%d;gcache.size=4M", testdb.AssignedPort(t)))
	var root retentionDB
	root.connect(t, server.DSN("mysql"))
	testkit.Eventually(t, func() error {
		_, err := root.db.ExecContext(t.Context(), "create database if not exists tasks")
		return err
	})
	root.exec(t, "create database events")

	newWorkerSetup(t, server.DSN("tasks"), "", "").operate(t, "outbox_tasks", insertTask, "1")

	events := retentionDB{dialect: "mysql", owner: server.DSN("events"), relay: server.DSN("events"), destinations: `{name: orders, log: {}, from: earliest}`}
	events.connect(t, events.owner)
	for _, command := range []string{"migrate up --set stream,ops", "doctor"} {
		output := call(t, nil, append(strings.Fields(command), "-c", events.config(t, ""))...)
		for _, phrase := range []string{"Galera cluster", "can be reordered", "error 1213", "migrate on one node"} {
			if !strings.Contains(output, phrase) {
				t.Errorf("%s lacks %q:\n%s", command, phrase, output)
			}
		}
	}
	events.publish(t, 3)

	two := events
	two.destinations += `, {name: audit, log: {}, from: earliest}`
	for _, command := range []string{"migrate up", "doctor", "run"} {
		output := call(t, nil, append(strings.Fields(command), "-c", two.config(t, ""))...)
		if !strings.Contains(output, "serves one destination") || strings.Contains(output, "--set positions") {
			t.Errorf("%s with two destinations: %s", command, output)
		}
	}

	root.exec(t, "create database views")
	for _, start := range [][2]string{
		{`{"name": "view"}`, "\nready "}, {`{"name": "view"}, {"name": "mail", "from": "now"}`, "serves one destination"}, {`{"name": "view"}`, "\nready "},
	} {
		if output := startListeners(t, server.DSN("views"), start[0]); !strings.Contains(output, start[1]) {
			t.Errorf("the listeners %s: %s", start[0], output)
		}
	}

	db, err := mystore.OpenDB(events.owner)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	_, err = db.ExecContext(t.Context(), "signal sqlstate 'HY000' set mysql_errno = 1205")
	if hint := outrider.Hint(mystore.Explain(err)); !strings.Contains(hint, "wsrep_cluster_status") || !strings.HasPrefix(err.Error(), "node 127.0.0.1:") {
		t.Errorf("a lock timeout is reported as %v, with the hint %q", err, hint)
	}

	root.exec(t, "set global wsrep_reject_queries = 'ALL'") // like a node without a majority
	for _, command := range []string{"migrate up", "doctor", "status"} {
		output := call(t, nil, append(strings.Fields(command), "-c", events.config(t, ""))...)
		if !regexp.MustCompile(`node 127\.0\.0\.1:\d+: .*Error 1047`).MatchString(output) {
			t.Errorf("%s does not name the node: %s", command, output)
		}
	}
}

func TestOtherServersAreNotTakenForGalera(t *testing.T) {
	t.Parallel()
	for _, dsn := range []string{testdb.MySQL(t), testdb.MariaDB(t)} {
		for _, command := range []string{"migrate up", "doctor"} {
			if output := call(t, nil, append(strings.Fields(command), "--db", dsn)...); strings.Contains(output, "Galera cluster") || strings.Contains(output, "galera-cluster") {
				t.Errorf("%s: %s", command, output)
			}
		}
	}
}

// TestTiDBIsRefused uses a MariaDB that reports the version of TiDB.
func TestTiDBIsRefused(t *testing.T) {
	t.Parallel()
	dsn := ownMariaDB(t, "--version=8.0.11-TiDB-v8.5.0").DSN("mysql")
	file := writeConfig(t, fmt.Sprintf("sources: [{name: s, mysql: {dsn: %q}}]\ndestinations: [{name: d, log: {file: %q}}]\n", dsn, filepath.Join(t.TempDir(), "log")))
	for _, command := range []string{"migrate up", "run", "status"} {
		wantFailure(t, exitFailed, "TiDB is not supported", append(strings.Fields(command), "-c", file)...)
	}
}

// TestDistributedTableIsRefused imitates the catalog of Citus.
func TestDistributedTableIsRefused(t *testing.T) {
	t.Parallel()
	r := retentionDB{dialect: "postgres", owner: testdb.Postgres(t), destinations: `{name: orders, log: {}, from: earliest}`}
	r.relay = r.owner
	r.connect(t, r.owner)
	mustRun(t, "migrate", "up", "--set", "stream,ops", "--db", r.owner)
	r.exec(t, `create table pg_dist_partition (logicalrelid regclass, partmethod "char", repmodel "char", colocationid int)`)
	r.exec(t, `insert into pg_dist_partition values ('pg_dist_partition', 'h', 's', 1), ('outbox_events', 'n', 's', 0)`)
	r.publish(t, 3) // a local table of the coordinator
	for _, kind := range []string{"partmethod = 'h'", "partmethod = 'n', repmodel = 't'", "repmodel = 's', colocationid = 1"} {
		r.exec(t, "update pg_dist_partition set "+kind)
		wantFailure(t, exitFailed, "undistribute_table", "run", "-c", r.config(t, ""))
		if report := call(t, nil, "doctor", "-c", r.config(t, "")); !strings.Contains(report, "topology-unsupported") {
			t.Errorf("%s: %s", kind, report)
		}
	}
}

// TestMigrationInADistributedSchemaHasAHint imitates the error of Citus.
func TestMigrationInADistributedSchemaHasAHint(t *testing.T) {
	t.Parallel()
	var r retentionDB
	dsn := testdb.Postgres(t)
	r.connect(t, dsn)
	r.exec(t, `create function refuse() returns event_trigger language plpgsql as $$
		begin raise 'Altering a distributed sequence is currently not supported.'; end $$`)
	r.exec(t, `create event trigger citus on ddl_command_start when tag in ('ALTER SEQUENCE') execute function refuse()`)
	wantFailure(t, exitFailed, "a schema that is not distributed", "migrate", "up", "--db", dsn)
}
