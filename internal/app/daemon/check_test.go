package daemon

import (
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/migrate"
)

// migrateSets creates the tables of a source's database.
func migrateSets(t *testing.T, src config.Source, sets ...migrate.Set) {
	t.Helper()
	db, dialect, err := drivers.OpenDB(src)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for _, set := range sets {
		if _, err := migrate.Up(t.Context(), db, migrate.Options{Dialect: dialect, Set: set}); err != nil {
			t.Fatal(err)
		}
	}
}

func TestValidationAndWorkersStartTogether(t *testing.T) {
	t.Parallel()
	c := load(t, patient.YAML(strings.ReplaceAll("sources: [{name: s, sqlite: {path: DIR/shop.db}, schemas: {dir: DIR}, retention: {published: 6m}}]\n", "DIR", t.TempDir())+
		"destinations: [{name: a, log: {}, validate: enforce}]\nlisten: 127.0.0.1:0\n"+
		"workers: [{name: w, url: '"+newMockServices(t).http+"', http: {allow: [127.0.0.1/32]}}]"))
	migrateSets(t, c.Sources[0], migrate.Stream, migrate.Tasks, migrate.Ops)
	var log lines
	d, err := New(t.Context(), Options{Config: c, Stdout: io.Discard, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	serve(t, d)
	testkit.Until(t, "the relay and the worker are ready", func() bool { return d.Ready().Ready })
	if !slices.ContainsFunc(strings.Split(log.String(), "\n"), func(line string) bool {
		return strings.Contains(line, "level=WARN") && strings.Contains(line, "deleted after 6 minutes")
	}) {
		t.Errorf("the log has no warning about the period:\n%s", log.String())
	}
}
