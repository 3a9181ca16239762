package daemon

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/internal/capture"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/migrate"
)

var (
	configSeed  = flag.Uint64("config-seed", 1, "seed of the first generated configuration")
	configCount = flag.Int("configs", 25, "least number of generated configurations to start")
)

// The test continues until each kind of block has been part of a configuration that started.
func TestAcceptedConfigurationsStart(t *testing.T) {
	t.Parallel()
	g := newGenerator(t, map[string]string{
		"sqlite":   fmt.Sprintf("path: %q", filepath.Join(t.TempDir(), "shop.db")),
		"postgres": fmt.Sprintf("dsn: %q", testdb.Postgres(t)),
		"mysql":    fmt.Sprintf("dsn: %q", testdb.MySQL(t)),
	})
	for dialect, database := range g.databases {
		src := load(t, fmt.Sprintf("sources: [{name: s, %s: {%s}}]", dialect, database)+toLog).Sources[0]
		migrateSets(t, src, migrate.Stream, migrate.Rows, migrate.Tasks, migrate.Inbox, migrate.Ops)
		if dialect != "sqlite" {
			migrateSets(t, src, migrate.Capture)
		}
	}
	untested := blockTypes(reflect.TypeFor[config.Config]())
	delete(untested, reflect.TypeFor[config.Listener]()) // only an embedded child can start it
	started, refused := 0, 0
	for seed := *configSeed; started < *configCount || len(untested) > 0; seed++ {
		if seed-*configSeed > 200*uint64(*configCount) {
			t.Fatalf("add these blocks to the generator: %v", slices.Collect(maps.Keys(untested)))
		}
		g.Rand, g.table = rand.New(rand.NewPCG(seed, 0)), fmt.Sprint("events_", seed)
		text := g.file()
		c, err := alldrivers.Link(config.Parse("outrider.yaml", []byte(text), os.LookupEnv))
		if err != nil {
			continue
		}
		warnings, err := drivers.Check(t.Context(), c, config.ToValidate)
		if err != nil {
			refused++
			continue
		}
		before := len(untested)
		if deleteBlocksOf(reflect.ValueOf(c), untested); started >= *configCount && len(untested) == before {
			continue
		}
		started++
		if err := startAndStop(t, c, g.table, warnings); err != nil {
			t.Errorf("-config-seed %d: %v\n%s", seed, err, text)
		}
	}
	t.Logf("%d configurations started; Check refused %d", started, refused)
}

// startAndStop returns the first error of a part of the daemon.
func startAndStop(t *testing.T, c *config.Config, table string, warnings []config.Warning) error {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	for _, src := range c.Sources {
		if err := prepareDatabase(t.Context(), src, table); err != nil {
			return err
		}
	}
	d, err := New(t.Context(), Options{Config: c, Logger: log, Stdout: io.Discard})
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- d.Run(ctx) }()
	testkit.Until(t, "each source has started or failed", func() bool { return d.announced.Load() || len(ended) > 0 })
	for _, s := range d.sources {
		_, failure := s.stands()
		err = errors.Join(err, failure)
	}
	stop()
	d.Cut()
	// The daemon only logs the errors of these background services.
	for _, src := range c.Sources {
		service, serviceErr := drivers.OpenService(t.Context(), c, src, log)
		if err = errors.Join(err, serviceErr); serviceErr == nil {
			service.Close()
		}
		for _, job := range drivers.CleanupJobs(c, src) {
			cleaner, jobErr := job.Open(t.Context(), log, nil, nil)
			if jobErr == nil {
				cleaner.Close()
			} else if !slices.ContainsFunc(warnings, func(w config.Warning) bool { return strings.HasPrefix(w.Message, "cleanup cannot run") }) {
				err = errors.Join(err, jobErr)
			}
		}
	}
	// A generated settle_timeout can be too short for a clean shutdown.
	if runErr := <-ended; !d.announced.Load() {
		return errors.Join(err, runErr)
	}
	return err
}

// prepareDatabase creates the mapped table, and removes the destination of the previous configuration.
func prepareDatabase(ctx context.Context, src config.Source, table string) error {
	if src.Copies != nil { // the source of its table comes first, and has created the table
		_, err := drivers.Migration{MigrateOptions: drivers.MigrateOptions{Warn: func(string) {}}, Source: src.Copies.Origin, Copies: &src}.Apply(ctx, nil)
		return err
	}
	db, dialect, err := drivers.OpenDB(src)
	if err != nil {
		return err
	}
	defer db.Close()
	statements := []string{fmt.Sprintf(generatedTable, "if not exists "+table)}
	if src.MySQL != nil {
		statements = append(statements, "delete from outbox_leases", "delete from outbox_sources")
	}
	for _, statement := range statements {
		if _, err := db.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	if src.NeedsStreamLayout() {
		if _, err := migrate.Convert(ctx, db, migrate.ConvertOptions{Destinations: []string{"earlier"}}); err != nil {
			return err
		}
	}
	if src.Postgres != nil && src.Postgres.Doorbell {
		if err := migrate.Doorbell(ctx, db, true); err != nil {
			return err
		}
	}
	if src.Captured != nil { // installing it would need a server of its own
		_, err = capture.DB{DB: db, Dialect: dialect}.PlanFor(ctx, drivers.CaptureSpec(src), nil)
	}
	return err
}

func isBlockType(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && slices.ContainsFunc(reflect.VisibleFields(t), func(f reflect.StructField) bool { return f.Tag.Get("yaml") != "" })
}

// blockTypes returns the types of t and of all blocks in it.
func blockTypes(t reflect.Type) map[reflect.Type]bool {
	if t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		return blockTypes(t.Elem())
	}
	types := map[reflect.Type]bool{}
	if isBlockType(t) {
		types[t] = true
		for field := range t.Fields() {
			maps.Copy(types, blockTypes(field.Type))
		}
	}
	return types
}

func deleteBlocksOf(v reflect.Value, types map[reflect.Type]bool) {
	switch {
	case v.Kind() == reflect.Pointer && !v.IsNil():
		deleteBlocksOf(v.Elem(), types)
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			deleteBlocksOf(v.Index(i), types)
		}
	case isBlockType(v.Type()):
		delete(types, v.Type())
		for _, field := range v.Fields() {
			deleteBlocksOf(field, types)
		}
	}
}
