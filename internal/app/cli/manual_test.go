package cli

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// Every command in the manual exists and has the flags that it is shown with.
func TestManualCommandsExist(t *testing.T) {
	t.Parallel()
	root := commandTree(t)
	for _, page := range doctest.Pages(t) {
		examples := page.Spans()
		for _, b := range page.Blocks("sh") {
			examples = append(examples, strings.Split(b.Code, "\n")...)
		}
		for _, example := range examples {
			example, _, _ = strings.Cut(strings.TrimPrefix(example, "go run ./cmd/"), " #")
			if words := strings.Fields(example); len(words) > 1 && words[0] == "outrider" {
				if word := unknownArgument(root, words[1:]); word != "" {
					t.Errorf("%s: %q: %s does not exist", page.Path, example, word)
				}
			}
		}
	}
}

// unknownArgument returns the first subcommand or flag that is not defined, or "".
func unknownArgument(command *kong.Node, args []string) string {
	for _, arg := range args {
		name, _, _ := strings.Cut(arg, "=")
		switch {
		case arg == "--":
			return ""
		case strings.HasPrefix(arg, "-"):
			if !slices.ContainsFunc(slices.Concat(command.AllFlags(false)...), func(f *kong.Flag) bool {
				return name == "--"+f.Name || name == "-"+string(f.Short)
			}) {
				return arg
			}
		case len(command.Children) > 0:
			i := slices.IndexFunc(command.Children, func(n *kong.Node) bool { return n.Name == arg })
			if i < 0 {
				return arg
			}
			command = command.Children[i]
		}
	}
	return ""
}

// onManualDatabases runs a test on an empty database of each kind. The dialect is a value of a block's db attribute.
func onManualDatabases(t *testing.T, test func(t *testing.T, dialect, dsn string)) {
	t.Helper()
	t.Run("PostgreSQL", func(t *testing.T) {
		t.Parallel()
		test(t, "postgres", testdb.Postgres(t))
	})
	onKinds(t, testkit.Variants(t, "MySQL", "MariaDB"), func(t *testing.T, kind string) {
		test(t, "mysql", emptyDatabases[strings.ToLower(kind)](t))
	})
	t.Run("SQLite", func(t *testing.T) {
		t.Parallel()
		test(t, "sqlite", "sqlite:"+filepath.Join(t.TempDir(), "shop.db"))
	})
}

var sqlParameter = regexp.MustCompile(`\$\d|\?`)

// runManualSQL runs a block in one session, with a JSON string for every parameter.
func runManualSQL(t *testing.T, dsn string, b doctest.Block) {
	t.Helper()
	c, err := alldrivers.Link(config.Adhoc(dsn, ""))
	if err != nil {
		t.Fatal(err)
	}
	pool, _, err := drivers.OpenDB(c.Sources[0])
	if err != nil {
		t.Fatal(err)
	}
	defer pool.Close()
	conn, err := pool.Conn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for _, statement := range doctest.Statements(b.Code) {
		args := slices.Repeat([]any{`"say \"hi\""`}, len(sqlParameter.FindAllString(statement, -1)))
		if last, ok := map[string]any{"binary-payload": []byte{0, 0xff}, "task-group": 5, "move-task": nil}[b.ID]; ok {
			args[len(args)-1] = last
		}
		if _, err := conn.ExecContext(t.Context(), statement, args...); err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
	}
}

// Every SQL block runs on the databases in its db attribute.
func TestManualSQLRuns(t *testing.T) {
	t.Parallel()
	onManualDatabases(t, func(t *testing.T, dialect, dsn string) {
		for _, set := range []string{"stream", "tasks", "inbox"} {
			mustRun(t, "migrate", "up", "--set", set, "--db", dsn)
		}
		for _, page := range doctest.Pages(t) {
			for _, b := range page.Blocks("sql") {
				if slices.Contains(b.Databases, dialect) {
					t.Run(page.Path, func(t *testing.T) { runManualSQL(t, dsn, b) })
				}
			}
		}
	})
}
