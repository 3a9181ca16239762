package examples

import (
	"database/sql"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// deployment is an application, its database and its Outrider configuration.
type deployment struct {
	testing.TB
	dir     string // of the application
	address string // of the application
	jar     string // of a Spring application, relative to dir
	config  string
	dsn     string
	db      *sql.DB
	env     []string
}

// deploy uses the application in dir, and its outrider.yaml if it has one.
func deploy(t testing.TB, dir string, database func(testing.TB) string) *deployment {
	t.Helper()
	d := &deployment{TB: t, dir: dir}
	d.dsn = faults.Distant(t, database(t))
	driver, dsn := "pgx", d.dsn
	if strings.HasPrefix(dsn, "mysql:") {
		driver, dsn = "mysql", testdb.MySQLDriverDSN(t, dsn)
	}
	var err error
	d.db, err = sql.Open(driver, dsn)
	d.must(err)
	t.Cleanup(func() { d.db.Close() })

	text, err := os.ReadFile(filepath.Join(dir, "outrider.yaml"))
	if !errors.Is(err, fs.ErrNotExist) {
		d.must(err)
	}
	file, port := filepath.Join(t.TempDir(), "outrider.yaml"), testdb.AssignedPort(t)
	d.address = fmt.Sprint("127.0.0.1:", port)
	d.env = []string{"OUTRIDER_DB=" + d.dsn, fmt.Sprint("PORT=", port), "WEBHOOK_SECRET=whsec_" + strings.Repeat("c2Vj", 8)}
	d.env = append(d.env, "PATH="+pathWithoutGo())
	d.config = file
	d.configure(append(text, "listen: 127.0.0.1:0\n"...))
	return d
}

// configure writes the file for outrider run. Benchmarks measure the production settings.
func (d *deployment) configure(text []byte) {
	if _, benchmark := d.TB.(*testing.B); !benchmark {
		text = []byte(patient.YAML(string(text)))
	}
	d.must(os.WriteFile(d.config, text, 0o600))
}

// pathWithoutGo removes the toolchain, unless it shares its directory with the system's programs.
func pathWithoutGo() string {
	has := func(dir, program string) bool {
		_, err := os.Stat(filepath.Join(dir, program))
		return err == nil
	}
	dirs := slices.DeleteFunc(filepath.SplitList(os.Getenv("PATH")), func(dir string) bool { return has(dir, "go") && !has(dir, "env") })
	return strings.Join(dirs, string(os.PathListSeparator))
}

func (d *deployment) must(err error) {
	d.Helper()
	if err != nil {
		d.Fatal(err)
	}
}

// process is a running program. Its output is logged if the test fails.
type process struct {
	*exec.Cmd
	exited chan struct{}
	output *strings.Builder // read it only after the exit
}

func (p process) kill() {
	_ = p.Process.Kill() // fails if it has exited
	<-p.exited
}

func (d *deployment) start(program string, args ...string) process {
	d.Helper()
	var output strings.Builder
	p := process{exec.Command(program, args...), make(chan struct{}), &output}
	p.Dir, p.Env, p.Stdout, p.Stderr = d.dir, append(os.Environ(), d.env...), &output, &output
	d.must(p.Start())
	go func() {
		_ = p.Wait() // recorded in ProcessState
		close(p.exited)
	}()
	d.Cleanup(func() {
		if p.kill(); d.Failed() {
			d.Logf("%s:\n%s", p, output.String())
		}
	})
	return p
}

// output runs a program that must succeed, and returns its standard output.
func (d *deployment) output(program string, args ...string) []byte {
	d.Helper()
	var log strings.Builder
	command := exec.CommandContext(d.Context(), program, args...)
	command.Dir, command.Env, command.Stderr = d.dir, append(os.Environ(), d.env...), &log
	text, err := command.Output()
	if err != nil {
		d.Fatalf("%s: %v\n%s%s", command, err, text, &log)
	}
	return text
}

func (d *deployment) outrider(args ...string) process {
	return d.start(os.Getenv("OUTRIDER_BIN"), append(args, "-c", d.config)...)
}

func (d *deployment) migrate(args ...string) {
	d.Helper()
	p := d.outrider(append([]string{"migrate", "up"}, args...)...)
	if <-p.exited; !p.ProcessState.Success() {
		d.Fatal("the migration failed")
	}
}

// startApplication returns when the application accepts connections.
func (d *deployment) startApplication(program string, args ...string) process {
	d.Helper()
	p := d.start(program, args...)
	testkit.Until(d, "the application listens", func() bool {
		select {
		case <-p.exited:
			d.Fatal("the application exited")
		default:
		}
		conn, err := net.Dial("tcp", d.address)
		return err == nil && conn.Close() == nil
	})
	return p
}

func (d *deployment) post(want int, path, body string, headers ...string) {
	d.Helper()
	req, err := http.NewRequest(http.MethodPost, "http://"+d.address+path, strings.NewReader(body))
	d.must(err)
	req.Close = true
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	resp, err := http.DefaultClient.Do(req)
	d.must(err)
	if resp.Body.Close(); resp.StatusCode != want {
		d.Fatalf("POST %s: status %d, want %d", path, resp.StatusCode, want)
	}
}

func (d *deployment) requiresSignature(path string) {
	d.Helper()
	d.post(http.StatusUnauthorized, path, "{}")
	d.post(http.StatusUnauthorized, path, "{}", "webhook-id", "1", "webhook-timestamp", fmt.Sprint(time.Now().Unix()),
		"webhook-signature", "v1,"+strings.Repeat("A", 43)+"=")
}

func (d *deployment) exec(statement string) {
	d.Helper()
	_, err := d.db.Exec(statement)
	d.must(err)
}

func (d *deployment) count(from string) (n int) {
	d.Helper()
	d.must(d.db.QueryRow("select count(*) from " + from).Scan(&n))
	return n
}

func (d *deployment) await(atLeast int, from string) {
	d.Helper()
	testkit.Until(d, from, func() bool { return d.count(from) >= atLeast })
}

func (d *deployment) expect(want int, from string) {
	d.Helper()
	if got := d.count(from); got != want {
		d.Errorf("%s: %d rows, want %d", from, got, want)
	}
}

// blockWrites makes inserts or updates of a table wait, until killWriter kills a process in mid-transaction.
func (d *deployment) blockWrites(operation, table string) (killWriter func(process)) {
	d.exec(`create or replace function block() returns trigger language plpgsql as
		'begin perform pg_advisory_xact_lock_shared(tg_relid::bigint); return new; end';
		create trigger block before ` + operation + ` on ` + table + ` for each row execute function block()`)
	tx, err := d.db.BeginTx(d.Context(), nil)
	d.must(err)
	_, err = tx.Exec("select pg_advisory_xact_lock($1::text::regclass::oid::bigint)", table)
	d.must(err)
	return func(p process) {
		d.await(1, "pg_stat_activity where datname = current_database() and wait_event = 'advisory'")
		p.kill()
		d.must(tx.Rollback())
	}
}
