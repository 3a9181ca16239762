package clients

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider"
)

// client executes a statement with string parameters.
type client func(t *testing.T, db database, statement string, params []string)

// clientsFor returns the available clients of a dialect by name.
func clientsFor(dialect outrider.Dialect) map[string]client {
	clients := map[string]client{"Go": goClient}
	if dialect != outrider.Postgres {
		return clients
	}
	clients["psql"] = psql
	if dir := os.Getenv("OUTRIDER_TEST_CLIENTS"); dir != "" { // set by the script run
		clients["JDBC"] = program("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", dir+":"+filepath.Join(dir, "postgresql.jar"), "Insert")
		clients["psycopg"] = program(filepath.Join(dir, "venv/bin/python"), "insert.py")
		clients["node-postgres"] = program("node", "insert.mjs")
	}
	return clients
}

func goClient(t *testing.T, db database, statement string, params []string) {
	t.Helper()
	args := make([]any, len(params))
	for i, p := range params {
		args[i] = p
	}
	if _, err := db.Exec(statement, args...); err != nil {
		t.Fatal(err)
	}
}

// psql passes the parameters as literals, which psql quotes.
func psql(t *testing.T, db database, statement string, params []string) {
	t.Helper()
	args := []string{"--no-psqlrc", "--set=ON_ERROR_STOP=1", "--dbname=" + db.dsn}
	for i, p := range params {
		args = append(args, fmt.Sprintf("--set=p%d=%s", i, p))
		statement = strings.Replace(statement, fmt.Sprint("$", i+1), fmt.Sprintf(":'p%d'", i), 1)
	}
	run(t, statement, "psql", args...)
}

// program is a client that reads the DSN, the statement and the parameters from
// standard input, separated by NUL characters.
func program(name string, args ...string) client {
	return func(t *testing.T, db database, statement string, params []string) {
		run(t, strings.Join(append([]string{db.dsn, statement}, params...), "\x00"), name, args...)
	}
}

func run(t *testing.T, input, name string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Stdin = strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", name, err, out)
	}
}
