// Package layout holds the project's structure: which package may import which,
// and that every driver runs the conformance suite of its seam.
package layout

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

const module = "github.com/outrider-dev/outrider"

// importRules lists, for each layer, the packages of this module that it must not
// import. Both sides are regular expressions that match a whole path.
var importRules = []struct{ layer, denied, reason string }{
	{`\.`, `.*`, "applications that only enqueue link nothing else"},
	{`store|sink|route|inbox|outriderpgx`, `[a-z]+`, "of the public packages it depends only on the root"},
	{`relay|task|migrate|internal/testkit/storetest|sinktest`, `.+store|.+sink|relayprom`, "it works with any driver"},
	{`.+store`, `.*sink|relay.*`, "stores are independent of delivery"},
	{`internal/storekit`, `.+store|relay.*`, "the stores depend on it"},
	{`memstore`, `internal/storekit`, "it is an independent reference for the SQL stores"},
	{`.+sink`, `.*store|relay.*|migrate`, "sinks are independent of storage and the relay"},
	{`internal/app/(cli|config|daemon|adopt|cli/demo)`, `(pg|my|sqlite)store|.+sink`, "only the drivers open stores and sinks"},
	{`internal/app/config`, `internal/app/[^/]+|internal/app/drivers/.+|archive.*|schema|relay(prom|otel)`, "every driver depends on it"},
	{`internal/app/drivers`, `service/.+|internal/app/drivers/alldrivers`, "a program would link the optional drivers"},
}

// free are programs beside the product, which may use any part of it.
var free = []string{"bench", "examples/", "test/"}

// families are the client libraries of which a package may link at most one.
var families = []string{"github.com/jackc/pgx", "github.com/go-sql-driver/mysql", "modernc.org/sqlite", "github.com/twmb/franz-go",
	"github.com/nats-io/", "github.com/rabbitmq/", "github.com/redis/", "github.com/prometheus/"}

type pkg struct {
	ImportPath string
	Imports    []string
	Deps       []string
}

var listPackages = sync.OnceValues(func() ([]byte, error) {
	return exec.Command("go", "list", "-C", root, "-json=ImportPath,Imports,Deps", "./...").Output()
})

func packages(t *testing.T) map[string]pkg {
	t.Helper()
	out, err := listPackages()
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]pkg{}
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p pkg
		if err := d.Decode(&p); err != nil {
			t.Fatal(err)
		}
		all[short(p.ImportPath)] = p
	}
	return all
}

// short is a package's path inside the module, "." for the root.
func short(path string) string {
	if path == module {
		return "."
	}
	return strings.TrimPrefix(path, module+"/")
}

func isFree(name string) bool {
	return slices.ContainsFunc(free, func(f string) bool { return strings.HasPrefix(name+"/", strings.TrimSuffix(f, "/")+"/") })
}

func TestImportDirection(t *testing.T) {
	all := packages(t)
	for _, rule := range importRules {
		layer := regexp.MustCompile("^(" + rule.layer + ")$")
		denied := regexp.MustCompile("^(" + rule.denied + ")$")
		for name, p := range all {
			if isFree(name) || !layer.MatchString(name) {
				continue
			}
			for _, path := range p.Imports {
				if strings.HasPrefix(path, module) && denied.MatchString(short(path)) {
					t.Errorf("%s must not import %s: %s", name, short(path), rule.reason)
				}
			}
		}
	}
}

func TestOneClientFamilyPerPackage(t *testing.T) {
	for name, p := range packages(t) {
		if isFree(name) || strings.HasPrefix(name, "internal/app/") || strings.HasPrefix(name, "service") || slices.Contains([]string{"cmd/outrider", "internal/testkit/testdb", "internal/capture/capturetest"}, name) {
			continue
		}
		var found []string
		for _, f := range families {
			if slices.ContainsFunc(p.Deps, func(d string) bool { return strings.HasPrefix(d, f) }) {
				found = append(found, f)
			}
		}
		if len(found) > 1 {
			t.Errorf("%s links %v, at most one client library is allowed", name, found)
		}
		if slices.Contains([]string{".", "store", "sink", "route", "relay", "migrate", "memstore", "memsink", "logsink"}, name) && len(found) > 0 {
			t.Errorf("%s links %v, none is allowed", name, found)
		}
	}
}

func TestBinaryHasNoTestHelpers(t *testing.T) {
	for _, d := range packages(t)["cmd/outrider"].Deps {
		if s := short(d); slices.Contains([]string{"internal/testkit/storetest", "sinktest", "memstore", "memsink", "internal/testkit/testdb", "internal/testkit/testtls", "internal/testkit/faults", "testing"}, s) {
			t.Errorf("the binary links %s", s)
		}
	}
}

// Every package with a driver calls its seam's conformance suite.
func TestDriversRunTheirSuite(t *testing.T) {
	entries, err := os.ReadDir(filepath.Join("..", "..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, e := range entries {
		for suffix, call := range map[string]string{"store": "storetest.Run(", "sink": "sinktest.Run("} {
			if !e.IsDir() || !strings.HasSuffix(e.Name(), suffix) || e.Name() == suffix {
				continue
			}
			found++
			files, err := filepath.Glob(filepath.Join("..", "..", "..", e.Name(), "*_test.go"))
			if err != nil {
				t.Fatal(err)
			}
			if !slices.ContainsFunc(files, func(f string) bool {
				b, err := os.ReadFile(f)
				return err == nil && strings.Contains(string(b), call)
			}) {
				t.Errorf("%s has no test that calls %s...)", e.Name(), call)
			}
		}
	}
	if found < 7 {
		t.Errorf("only %d drivers were found", found)
	}
}

// make fuzz relies on each target to limit its own memory and time.
func TestFuzzTargetsLimitTheirCost(t *testing.T) {
	for name, code := range files(t, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		if strings.Count(code, "\nfunc Fuzz") > strings.Count(code, "testkit.LimitCost(t)") {
			t.Errorf("%s has a fuzz target that does not call testkit.LimitCost", name)
		}
	}
}
