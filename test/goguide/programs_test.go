package goguide

import (
	"context"
	"database/sql"
	"debug/buildinfo"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

const module = "github.com/outrider-dev/outrider"

// program is a main package with its own module and database.
type program struct {
	*testing.T
	dir, dsn string
}

func (p program) check(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

func block(t *testing.T, id string) string {
	t.Helper()
	for _, b := range append(doctest.Read(t, "docs/guides/go.md").Blocks("go"), doctest.Read(t, "docs/reference/clients.md").Blocks("go")...) {
		if b.ID == id {
			return b.Code
		}
	}
	t.Fatalf("the guide has no block %s", id)
	return ""
}

// smallProgram adds imports and a main function to a block.
func smallProgram(t *testing.T, id, set, call string) string {
	t.Helper()
	return withImports(block(t, "small") + block(t, id) + `func main() {
		ctx, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
		url := os.Getenv("DATABASE_URL")
		if err := createTables(ctx, url, ` + set + `); err != nil { log.Fatal(err) }
		log.Print("tables created")
		if err := ` + call + `; err != nil { log.Fatal(err) }
	}`)
}

// withImports makes a main package of declarations.
func withImports(code string) string {
	const importable = "context crypto/tls database/sql errors fmt io log net net/http os os/signal strconv strings syscall time " +
		". ./event ./kafkasink ./migrate ./mystore ./pgstore ./relay ./rowstore ./service ./task"
	for name := range strings.FieldsSeq(strings.ReplaceAll(importable, ".", module)) {
		if regexp.MustCompile(`\b` + path.Base(name) + `\.[A-Z]`).MatchString(code) {
			code = fmt.Sprintf("import %q\n", name) + code
		}
	}
	return "package main\n" + code
}

// build returns the compiler's errors. Unlike a replace directive, a workspace shares the checkout's build cache.
func (p program) build(source string) error {
	root, err := filepath.Abs("../..")
	p.check(err)
	goMod, err := os.ReadFile(filepath.Join(root, "go.mod"))
	p.check(err)
	version := regexp.MustCompile(`(?m)^go .*\n`).Find(goMod)
	for name, text := range map[string]string{
		"go.mod":  fmt.Sprintf("module example.com/shop\n%s", version),
		"go.work": fmt.Sprintf("%suse .\nuse %q\n", version, root),
		"main.go": source,
	} {
		p.check(os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o600))
	}
	if out, err := exec.CommandContext(p.Context(), "go", "build", "-C", p.dir, "-ldflags=-s -w", "-o", "shop").CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// start runs an instance until stop is called or the test ends. It logs to the named file.
func (p program) start(logName string, env ...string) (stop func()) {
	cmd := p.launch(logName, env...)
	return func() { p.stop(cmd) }
}

func (p program) launch(logName string, env ...string) *exec.Cmd {
	log, err := os.Create(filepath.Join(p.dir, logName))
	p.check(err)
	defer log.Close()
	cmd := exec.CommandContext(p.Context(), filepath.Join(p.dir, "shop"))
	cmd.Dir, cmd.Env, cmd.Stderr = p.dir, append(env, "DATABASE_URL="+p.dsn), log
	p.check(cmd.Start())
	p.Cleanup(func() {
		_ = cmd.Wait() // it was killed, or stop has checked the result
		if p.Failed() {
			p.Logf("%s:\n%s", logName, p.read(logName))
		}
	})
	return cmd
}

func (p program) stop(cmd *exec.Cmd) {
	p.check(cmd.Process.Signal(syscall.SIGTERM))
	p.check(cmd.Wait())
}

func (p program) read(name string) string {
	text, err := os.ReadFile(filepath.Join(p.dir, name))
	p.check(err)
	return string(text)
}

// run builds the program, runs it during work, and returns its size in megabytes.
func (p program) run(source string, work func(*sql.DB)) float64 {
	p.check(p.build(source))
	db, err := sql.Open("pgx", p.dsn)
	p.check(err)
	defer db.Close()
	stop := p.start("log")
	work(db)
	stop()

	var tables int
	p.check(db.QueryRow("select count(*) from pg_tables where schemaname = current_schema()").Scan(&tables))
	binary, err := os.Stat(filepath.Join(p.dir, "shop"))
	p.check(err)
	megabytes := float64(binary.Size()) / 1e6
	p.Logf("%.1f MB, %d tables", megabytes, tables)
	return megabytes
}

func (p program) awaitLog(name, want string) {
	testkit.Until(p.T, want, func() bool { return strings.Contains(p.read(name), want) })
}

// The builds run in turn, so that each finds the packages of the previous one in the cache.
func TestPrograms(t *testing.T) {
	for name, test := range map[string]func(program){"readme": readme, "first task": firstTask, "small worker": smallWorker, "small relay": smallRelay, "new name": newName} {
		t.Run(name, func(t *testing.T) { test(program{t, t.TempDir(), testdb.Postgres(t)}) })
	}
}

// readme builds the README's program, and checks what it links and what it serves on the default mux.
func readme(p program) {
	source := withImports(doctest.Read(p.T, "README.md").Blocks("go")[0].Code + `func main() {
		if len(os.Args) == 1 {
			svc, _ := open(context.Background(), nil)
			http.ListenAndServe(os.Getenv("LISTEN"), svc.Handler())
			svc.Run(context.Background())
		}
		for _, path := range []string{"/debug/vars", "/debug/requests", "/debug/events", "/debug/pprof/"} {
			r, _ := http.NewRequest("GET", path, nil)
			_, route := http.DefaultServeMux.Handler(r)
			fmt.Print(route)
		}
		fmt.Print(sql.Drivers())
	}`)
	p.check(p.build(source))
	binary := filepath.Join(p.dir, "shop")
	if out, err := exec.CommandContext(p.Context(), binary, "routes").Output(); err != nil || string(out) != "[mysql pgx pgx/v5]" {
		p.Errorf("the routes and SQL drivers are %s: %v", out, err)
	}
	info, err := buildinfo.ReadFile(binary)
	p.check(err)
	optional := regexp.MustCompile(`sqlite|redis|nats|rabbitmq|parquet|minio|grpc|protobuf|prometheus|opentelemetry|jsonschema|avro|aws|google`)
	for _, dependency := range info.Deps {
		if optional.MatchString(dependency.Path) {
			p.Errorf("the program links %s", dependency.Path)
		}
	}
	file, err := os.Stat(binary)
	p.check(err)
	p.Logf("%.1f MB, %d modules", float64(file.Size())/1e6, len(info.Deps))
	if len(info.Deps) < 10 || len(info.Deps) > 35 || file.Size() > 40e6 {
		p.Error("want 10 to 35 modules, and at most 40 MB")
	}
}

func firstTask(p program) {
	source := block(p.T, "first-task")
	if lines := len(regexp.MustCompile(`.+`).FindAllString(source, -1)); lines > 40 {
		p.Errorf("the program has %d lines", lines)
	}
	p.run(source, func(*sql.DB) { p.awaitLog("log", "classifying go.dev") })
	if err := p.build(strings.Replace(source, `Site{URL: "go.dev"}`, `"go.dev"`, 1)); !strings.Contains(fmt.Sprint(err), "as Site value") {
		p.Errorf("a wrong argument gives %v", err)
	}
}

func smallWorker(p program) {
	source := smallProgram(p.T, "small-worker", "migrate.Tasks", `runWorker(ctx, url, task.Types(task.Define[int]("Double").Handle(
		func(_ context.Context, t *task.Of[int]) error { log.Print("doubled: ", 2*t.Args); return nil })))`)
	megabytes := p.run(source, func(db *sql.DB) {
		p.awaitLog("log", "tables created")
		_, err := db.Exec("insert into outbox_tasks (task_type, payload) values ('Double', '21')")
		p.check(err)
		p.awaitLog("log", "doubled: 42")
	})
	if megabytes > 15 {
		p.Errorf("the worker has %.1f MB", megabytes)
	}
}

func smallRelay(p program) {
	broker, topic := testdb.Kafka(p.T), "guide-"+outrider.NewID()
	client, err := kgo.NewClient(kgo.SeedBrokers(broker))
	p.check(err)
	defer client.Close()
	_, err = kadm.NewClient(client).CreateTopic(p.Context(), 1, 1, nil, topic)
	p.check(err)
	p.run(smallProgram(p.T, "small-relay", "migrate.Stream", fmt.Sprintf("runRelay(ctx, url, %q, %q)", broker, topic)), func(db *sql.DB) {
		p.awaitLog("log", "tables created")
		_, err := db.Exec("insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values ('order', '1', 'Placed', '42')")
		p.check(err)
		ctx, cancel := context.WithTimeout(p.Context(), testkit.Patience)
		defer cancel()
		client.AddConsumeTopics(topic)
		if records := client.PollFetches(ctx).Records(); len(records) != 1 || string(records[0].Value) != "42" {
			p.Errorf("the topic has %v", records)
		}
	})
}
