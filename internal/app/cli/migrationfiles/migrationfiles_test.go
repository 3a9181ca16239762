package migrationfiles

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/migrate"
)

var update = flag.Bool("update", false, "rewrite the golden files")

var (
	formats = []string{"flyway", "liquibase", "alembic", "django", "drizzle", "goose", "golang-migrate"}
	samples = []migrate.Script{
		{Set: migrate.Stream, Version: 1, Name: "first", Statements: []string{"select '100%', ':name'", "select 2"}},
		{Set: migrate.Stream, Version: 2, Name: "second", Statements: []string{"select 3"}},
	}
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// target returns a directory that contains the files, given as pairs of name and text.
func target(t *testing.T, format string, files ...string) Target {
	t.Helper()
	dir, tree := filepath.Join(t.TempDir(), "shop", "migrations"), fstest.MapFS{}
	for pair := range slices.Chunk(files, 2) {
		tree[pair[0]] = &fstest.MapFile{Data: []byte(pair[1])}
	}
	must(t, os.CopyFS(dir, tree))
	return Target{Format: format, Dialect: outrider.Postgres, Dir: dir, Now: time.UnixMilli(1000)}
}

// dump returns the name and text of each file.
func dump(t *testing.T, dir string) string {
	t.Helper()
	var b strings.Builder
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		text, err := os.ReadFile(filepath.Join(dir, name))
		fmt.Fprintf(&b, "==> %s\n%s", name, text)
		return err
	}))
	return b.String()
}

func checkGolden(t *testing.T, name, got string) {
	t.Helper()
	path := filepath.Join("testdata", name)
	if *update {
		must(t, os.WriteFile(path, []byte(got), 0o644))
	}
	want, err := os.ReadFile(path)
	must(t, err)
	if got != string(want) {
		t.Errorf("%s differs; got:\n%s", path, got)
	}
}

func TestUpgradeAddsOnlyMissingFiles(t *testing.T) {
	t.Parallel()
	for _, format := range formats {
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			to := target(t, format)
			_, err := Write(to, samples[:1])
			must(t, err)
			files, err := Write(to, samples)
			must(t, err)
			if files[0].Written || !files[1].Written {
				t.Errorf("the upgrade returned %v", files)
			}
			files, err = Write(to, samples)
			must(t, err)
			if slices.ContainsFunc(files, func(f File) bool { return f.Written }) {
				t.Errorf("the repeated call returned %v", files)
			}
			checkGolden(t, format+".golden", dump(t, to.Dir))
		})
	}
}

func TestDifferentFileIsKept(t *testing.T) {
	t.Parallel()
	for _, format := range formats {
		to, changed := target(t, format), samples[1]
		changed.Statements = []string{"select 4"}
		_, err := Write(to, []migrate.Script{changed})
		must(t, err)
		before := dump(t, to.Dir)
		if _, err := Write(to, samples); err == nil || !strings.Contains(err.Error(), "has different SQL") {
			t.Errorf("%s: got %v", format, err)
		}
		if dump(t, to.Dir) != before {
			t.Errorf("%s: the directory was changed", format)
		}
	}
}

func TestApplicationMigrations(t *testing.T) {
	t.Parallel()
	branches := []string{"a.py", "revision: str = 'a'\ndown_revision = None", "b.py", `revision = "b"`}
	merged := slices.Concat(branches, []string{"c.py", "revision = 'c'\r\ndown_revision: Union[str, None] = (\r\n 'a',\r\n 'b')"})
	conflict := []string{"0002_a.py", "", "0002_b.py", ""}
	for _, c := range []struct {
		name, format, after string
		files               []string
		want                string // in the directory or the error
	}{
		{"merged heads", "alembic", "", merged, `down_revision = "c"`},
		{"two heads", "alembic", "", branches, "several latest migrations: a, b"},
		{"chosen head", "alembic", "b", branches, `down_revision = "b"`},
		{"script directory", "alembic", "", []string{"env.py", ""}, "contains env.py"},
		{"dependency", "django", "", []string{"0001_a.py", "", "0002_b.py", ""}, `[("shop", "0002_b")]`},
		{"conflict", "django", "", conflict, "several latest migrations: 0002_a, 0002_b"},
		{"chosen dependency", "django", "0002_a", conflict, "==> 0003_outrider_stream_0001_first.py"},
		{"versioned", "flyway", "7", []string{"V7__a.sql", "", "V7_1__b.sql", "", "V70.5__c.sql", ""}, "==> V7.2__outrider_stream_0001_first.sql"},
		{"invalid version", "flyway", "V7", nil, "must be a Flyway version"},
		{"journal ahead of the clock", "drizzle", "", []string{journalName, `{"dialect": "postgresql", "entries": [{"idx": 4, "when": 5000}]}`},
			"\"when\": 5001,\n      \"tag\": \"0005_outrider_stream_0001_first\""},
		{"file without an entry", "drizzle", "", []string{"0003_outrider_stream_0001_first.sql", sqlFile(samples[0], "")}, `"tag": "0003_outrider_stream_0001_first"`},
		{"other dialect", "drizzle", "", []string{journalName, `{"dialect": "mysql"}`}, "is for mysql"},
		{"invalid journal", "drizzle", "", []string{journalName, "<<<<<<<"}, "_journal.json: invalid character"},
		{"folder layout", "drizzle", "", []string{"20250101000000_a/migration.sql", ""}, "a directory per migration"},
		{"sequential", "goose", "", []string{"009_a.sql", "", "010_b.go", "", "99_notes.md", ""}, "==> 012_outrider_stream_0002_second.sql"},
		{"unpadded", "golang-migrate", "", []string{"10_b.up.sql", "", "9_a.up.sql", ""}, "==> 11_outrider_stream_0001_first.up.sql"},
		{"timestamp ahead of the clock", "goose", "", []string{"00001_a.sql", "", "20301231235959_b.sql", ""}, "==> 20310101000001_outrider_stream_0002_second.sql"},
		{"Unix time", "golang-migrate", "", []string{"1700000000_a.up.sql", ""}, "==> 1700000001_outrider_stream_0001_first.down.sql"},
		{"missing down file", "golang-migrate", "", []string{"7_outrider_stream_0001_first.up.sql", sqlFile(samples[0], "")}, "==> 7_outrider_stream_0001_first.down.sql"},
		{"huge version", "goose", "", []string{"99999999999999999999_a.sql", ""}, "is too large"},
	} {
		t.Run(c.format+" "+c.name, func(t *testing.T) {
			t.Parallel()
			to := target(t, c.format, c.files...)
			to.After = c.after
			_, err := Write(to, samples)
			if got := fmt.Sprintln(err, dump(t, to.Dir)); !strings.Contains(got, c.want) {
				t.Errorf("no %q in:\n%s", c.want, got)
			}
		})
	}
}

func TestTimestampVersionsAreRecent(t *testing.T) {
	t.Parallel()
	to := target(t, "goose", "20240101000000_a.sql", "")
	to.Now = time.Date(2026, 3, 1, 21, 0, 59, 0, time.FixedZone("KST", 9*60*60))
	files, err := Write(to, samples)
	must(t, err)
	for i, want := range []string{"20260301115959_", "20260301120000_"} {
		if name := filepath.Base(files[i].Path); !strings.HasPrefix(name, want) {
			t.Errorf("got %s, want the version %s", name, want)
		}
	}
}

// Users commit these scripts, and their tools verify checksums. A new migration adds lines to
// scripts.golden; an existing line must not change.
func TestScriptsAreStable(t *testing.T) {
	t.Parallel()
	var digests strings.Builder
	for _, dialect := range []outrider.Dialect{outrider.Postgres, outrider.MySQL} {
		for _, set := range []migrate.Set{migrate.Stream, migrate.Rows, migrate.Tasks, migrate.Inbox, migrate.Ops, migrate.Capture} {
			for _, schema := range []string{"", "outrider"} {
				scripts, err := migrate.Scripts(migrate.Options{Dialect: dialect, Set: set, Schema: schema}, 0)
				must(t, err)
				for _, s := range scripts {
					text := strings.Join(s.Statements, ";\n") + ";\n"
					fmt.Fprintf(&digests, "%.8x %s %s schema=%s\n", sha256.Sum256([]byte(text)), dialect, stem(s), schema)
					// A placeholder, the end of a Python string, an escape, a breakpoint, and an annotation.
					for _, special := range []string{"${", `"""`, `\`, "-->", "+goose"} {
						if strings.Contains(text, special) {
							t.Errorf("%s for %s contains %q", stem(s), dialect, special)
						}
					}
				}
			}
		}
	}
	checkGolden(t, "scripts.golden", digests.String())
}
