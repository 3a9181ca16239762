package service

import (
	"context"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/taskkit/taskfail"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/service/sqlite"
	"github.com/outrider-dev/outrider/sqlitestore"
	"github.com/outrider-dev/outrider/store"
	"github.com/outrider-dev/outrider/task"
)

// A worker must not change its behavior when its handlers move between task.New, New and a file.
func TestWorkersHaveTheSameDefaults(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	path := filepath.Join(t.TempDir(), "shop.db")
	types := map[string]task.Type{"Mail": {Do: func(context.Context, *store.Task) error { return nil }}}
	c := Config{Database: "sqlite:" + path, Tasks: types, Drivers: []Driver{sqlite.Driver{}}}
	fields, err := c.parse()
	check(err)
	file, err := config.Parse("f", []byte("sources: [{name: s, sqlite: {path: x}}]\nworkers: [{name: w, url: 'https://example.com/tasks'}]"), os.LookupEnv)
	check(err)

	svc, err := New(t.Context(), c) // creates the tables
	check(err)
	defer svc.Close()
	table, err := sqlitestore.OpenTable(t.Context(), sqlitestore.Config{Path: path}, rowstore.OutboxTasks)
	check(err)
	defer table.Close()
	tasks, err := table.Tasks(t.Context(), "tasks", time.Second)
	check(err)
	worker, err := task.New(task.Config{Tasks: tasks, Types: types})
	check(err)

	for name, settings := range map[string]reflect.Value{
		"task.New":    reflect.ValueOf(worker).Elem().FieldByName("cfg"),
		"service.New": reflect.ValueOf(fields.Workers[0]),
		"a file":      reflect.ValueOf(file.Workers[0]),
	} {
		for field, want := range map[string]time.Duration{"Timeout": taskfail.DefaultTimeout, "Poll": taskfail.DefaultPoll} {
			if got := time.Duration(settings.FieldByName(field).Int()); got != want {
				t.Errorf("%s: the default of %s is %v, want %v", name, field, got, want)
			}
		}
	}
}
