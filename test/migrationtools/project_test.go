package migrationtools

import (
	"bufio"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// layout is where Outrider's tables are, relative to the application's.
type layout struct {
	name     string
	database func(testing.TB) string
	separate bool
}

var (
	postgresShared = layout{"postgres", testdb.Postgres, false}
	postgresSchema = layout{"postgres_schema", testdb.Postgres, true}
	mysqlShared    = layout{"mysql", testdb.MySQL, false}
	mysqlSchema    = layout{"mysql_schema", testdb.MySQL, true}
	mariadbSchema  = layout{"mariadb_schema", testdb.MariaDB, true}
)

// project is an application's directory and database.
type project struct {
	*testing.T
	tools   string // the directory that the script run prepares
	dir     string
	dialect string
	url     *url.URL // of the application's database
	db      *sql.DB
	schema  string // of Outrider's tables; "" if they are with the application's
	source  string // Outrider's configuration of its tables
}

// inLayouts runs a test in a new project for each layout. With -short, it uses only PostgreSQL.
func inLayouts(t *testing.T, test func(*project), layouts ...layout) {
	t.Helper()
	for _, l := range layouts {
		if testing.Short() && !strings.HasPrefix(l.name, "postgres") {
			continue
		}
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			p := newProject(t)
			p.connect(l)
			test(p)
		})
	}
}

func newProject(t *testing.T) *project {
	t.Helper()
	p := &project{T: t, tools: os.Getenv("OUTRIDER_TEST_MIGRATION_TOOLS"), dir: t.TempDir(), dialect: "postgres"}
	if p.tools == "" {
		t.Skip("run by make test-migration-tools")
	}
	return p
}

func (p *project) connect(l layout) {
	dsn := l.database(p)
	var err error
	p.url, err = url.Parse(dsn)
	p.must(err)
	if p.url.Scheme != "mysql" {
		p.db, err = sql.Open("pgx", dsn)
		p.source = fmt.Sprintf("postgres: {dsn: %q}", dsn)
		if l.separate {
			p.schema = "Out-rider" // needs quotes
			p.source = fmt.Sprintf("postgres: {dsn: %q, schema: %s}", dsn, p.schema)
		}
	} else {
		p.dialect = "mysql"
		p.db, err = sql.Open("mysql", testdb.MySQLDriverDSN(p, dsn))
		p.must(err)
		if l.separate {
			dsn = l.database(p)
			p.schema = dsn[strings.LastIndex(dsn, "/")+1:]
			_, err = p.db.Exec("drop database " + p.schema) // the migration must create it
		}
		p.source = fmt.Sprintf("mysql: {dsn: %q}", dsn)
	}
	p.must(err)
	p.Cleanup(func() { p.db.Close() })
}

func (p *project) must(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

func (p *project) write(name, text string) {
	p.Helper()
	path := filepath.Join(p.dir, name)
	p.must(os.MkdirAll(filepath.Dir(path), 0o700))
	p.must(os.WriteFile(path, []byte(text), 0o600))
}

func (p *project) read(name string) string {
	p.Helper()
	text, err := os.ReadFile(filepath.Join(p.dir, name))
	p.must(err)
	return string(text)
}

// find returns the name of the only file that matches a pattern.
func (p *project) find(pattern string) string {
	p.Helper()
	paths, _ := filepath.Glob(filepath.Join(p.dir, pattern))
	if len(paths) != 1 {
		p.Fatalf("%s matches %v", pattern, paths)
	}
	return strings.TrimPrefix(paths[0], p.dir+"/")
}

func (p *project) run(program string, args ...string) string {
	p.Helper()
	cmd := exec.CommandContext(p.Context(), program, args...)
	cmd.Dir = p.dir
	output, err := cmd.CombinedOutput()
	if err != nil {
		p.Fatalf("%s %v: %v\n%s", filepath.Base(program), args, err, output)
	}
	return string(output)
}

func (p *project) migrateSQL(args ...string) string {
	p.Helper()
	return p.run(os.Getenv("OUTRIDER_BIN"), slices.Concat([]string{"migrate", "sql", "--dialect", p.dialect, "--schema", p.schema}, args)...)
}

// guideSnippet returns the code block of the guide that contains a text.
func (p *project) guideSnippet(text string) string {
	p.Helper()
	guide, err := os.ReadFile("../../docs/guides/migration-tools.md")
	p.must(err)
	for _, match := range regexp.MustCompile("(?s)```\\w[^\n]*\n(.*?)```").FindAllStringSubmatch(string(guide), -1) {
		if strings.Contains(match[1], text) {
			return match[1]
		}
	}
	p.Fatalf("the guide has no code with %q", text)
	return ""
}

// enqueue checks that the application's tables orders and receipts are in its own schema,
// and inserts an event with the statement that migrate sql prints.
func (p *project) enqueue() {
	p.Helper()
	_, err := p.db.Exec("select count(*) from orders, receipts")
	p.must(err)
	var printed struct {
		Insert string `json:"insert_text"`
	}
	p.must(json.Unmarshal([]byte(p.migrateSQL("-o", "json")), &printed))
	_, err = p.db.Exec(printed.Insert, "order", "1", "OrderPlaced", "{}", nil)
	p.must(err)
}

// checkDelivery checks that all sets are current, and that a relay delivers the event of enqueue.
func (p *project) checkDelivery() {
	p.Helper()
	p.write("outrider.yaml", patient.YAML("listen: 127.0.0.1:0\nsources: [{name: shop, "+p.source+"}]\ndestinations: [{name: log, log: {}, from: earliest}]\n"))
	status := p.run(os.Getenv("OUTRIDER_BIN"), "migrate", "status", "--set", "all", "-c", "outrider.yaml")
	if strings.Count(status, "(latest)") != 4 || strings.Contains(status, "drift") {
		p.Fatalf("migrate status:\n%s", status)
	}
	ctx, cancel := context.WithTimeout(p.Context(), 3*time.Minute)
	defer cancel()
	var log strings.Builder
	relay := exec.CommandContext(ctx, os.Getenv("OUTRIDER_BIN"), "run", "-c", "outrider.yaml")
	relay.Dir, relay.Stderr = p.dir, &log
	events, err := relay.StdoutPipe()
	p.must(err)
	p.must(relay.Start())
	event, _ := bufio.NewReader(events).ReadString('\n')
	cancel()
	_ = relay.Wait() // killed
	if !strings.Contains(event, `"type":"OrderPlaced"`) {
		p.Fatalf("the relay delivered %q; its log:\n%s", event, log.String())
	}
}
