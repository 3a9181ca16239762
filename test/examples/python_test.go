package examples

import (
	"net/http"
	"path/filepath"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

var installPython = installer("python")

func TestPython(t *testing.T) {
	t.Parallel()
	dir := installPython(t)
	deploy(t, dir, testdb.Postgres).checkShop("/tasks", filepath.Join(dir, ".venv/bin/python"), "app.py")
}

// TestPythonPackagedCommand delivers with the command of the wheel.
func TestPythonPackagedCommand(t *testing.T) {
	t.Parallel()
	d, bin := deployPackagedPython(t)
	d.startApplication(filepath.Join(bin, "python"), "app.py")
	d.post(http.StatusNoContent, "/orders", "acme")
	d.start(filepath.Join(bin, "outrider"), "run", "-c", d.config)
	d.await(2, "documents")
}

// TestPythonDeliveryTest runs the example's own test, whose fixture must find the command of the wheel.
func TestPythonDeliveryTest(t *testing.T) {
	t.Parallel()
	d, bin := deployPackagedPython(t)
	p := d.start(filepath.Join(bin, "pytest"))
	if <-p.exited; !p.ProcessState.Success() {
		t.Fatal("the example's test failed")
	}
}

// deployPackagedPython migrates a database, and hides Go and every binary outside the virtual environment.
func deployPackagedPython(t *testing.T) (d *deployment, bin string) {
	t.Helper()
	d = deploy(t, installPython(t), testdb.Postgres)
	d.env = append(d.env, "OUTRIDER_BIN=", "PATH=")
	bin = filepath.Join(d.dir, ".venv/bin")
	p := d.start(filepath.Join(bin, "outrider"), "migrate", "up", "--set", "all", "-c", d.config)
	if <-p.exited; !p.ProcessState.Success() {
		t.Fatal("the migration failed")
	}
	return d, bin
}
