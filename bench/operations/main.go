// Command operations measures diagnosis, the console, archiving, cleanup and redrive
// on PostgreSQL and MySQL. Run it with "make bench-ops"; docs/benchmarks.md has the method.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"runtime/pprof"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit/faults"
)

var scenarios = map[string]func(*bench, context.Context) error{
	"load":     (*bench).load,
	"queries":  (*bench).queries,
	"pages":    (*bench).pages,
	"unblock":  (*bench).unblock,
	"consoles": (*bench).consoles,
	"archive":  (*bench).archive,
	"search":   (*bench).search,
	"cleanup":  (*bench).cleanup,
	"redrive":  (*bench).redrive,

	"a-commands": onSystem(systemA, (*bench).commands, "mysql"),
	"b-commands": onSystem(systemB, (*bench).commands, "postgres", "mysql"),
	"b-blocked":  onSystem(systemB, (*bench).blockedKey, "postgres", "mysql"),
	"b-drain":    onSystem(systemB, (*bench).drain, "postgres"),
	"c-scans":    onSystem(systemC, (*bench).scans, "postgres"),
	"c-commands": onSystem(systemC, (*bench).commands, "postgres"),
	"c-cleanup":  onSystem(systemC, (*bench).hourlyCleanup, "postgres"),
	"c-drain":    onSystem(systemC, (*bench).drain, "postgres"),
}

var (
	ownScenarios     = []string{"queries", "pages", "unblock", "queries", "pages", "consoles", "archive", "search", "cleanup", "redrive"}
	adoptedScenarios = []string{"a-commands", "b-commands", "b-blocked", "b-drain", "c-scans", "c-commands", "c-cleanup", "c-drain"}
)

type options struct {
	engines, scenarios []string
	prefix, profile    string
	program, examples  string
	finished, backlog  int
	events, pairs      int
	archives           int
	rate               float64
	window, limit      time.Duration
	keep               bool
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout)
	stop()
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func parseOptions(args []string) (o options, err error) {
	flags := flag.NewFlagSet("operations", flag.ContinueOnError)
	names := flags.String("db", "postgres,mysql", "servers to measure")
	flags.IntVar(&o.events, "events", 1_000_000, "events in the small table; the large one has ten times as many, and a redrive a tenth")
	flags.IntVar(&o.finished, "finished", 5_000_000, "finished rows in each adopted table")
	flags.IntVar(&o.backlog, "backlog", 300_000, "pending rows in an adopted table; a blocked key has a third as many")
	flags.StringVar(&o.program, "program", "outrider", "binary that serves the adopted tables")
	flags.StringVar(&o.examples, "examples", "examples/adopted", "directory with their schemas and configurations")
	flags.IntVar(&o.archives, "archives", 7000, "hourly archives to search")
	flags.IntVar(&o.pairs, "pairs", 5, "repetitions of each query, page and archive")
	flags.Float64Var(&o.rate, "rate", 1000, "events per second of the redrive")
	flags.DurationVar(&o.window, "window", 3*time.Second, "length of one measurement of live traffic")
	flags.DurationVar(&o.limit, "limit", time.Hour, "time after which an unfinished cleanup is stopped")
	flags.BoolVar(&o.keep, "keep", false, "keep unchanged databases for the next run")
	flags.StringVar(&o.prefix, "prefix", "outrider_bench_ops", "prefix of the database names")
	flags.StringVar(&o.profile, "cpuprofile", "", "file for a CPU profile")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	if o.events < blockEvery || o.events%blockEvery != 0 || min(o.archives, o.pairs, o.finished, o.backlog) < 1 || o.rate <= 0 || o.window <= 0 {
		return o, fmt.Errorf("-events must be a multiple of %d, and -archives, -pairs, -finished, -backlog, -rate and -window must be positive", blockEvery)
	}
	if o.engines, o.scenarios = strings.Split(*names, ","), flags.Args(); len(o.scenarios) == 0 {
		o.scenarios = slices.Concat(ownScenarios, adoptedScenarios)
	} else if slices.Equal(o.scenarios, []string{"adopted"}) {
		o.scenarios = adoptedScenarios
	}
	return o, errors.Join(checkNames("server", o.engines, engines), checkNames("scenario", o.scenarios, scenarios))
}

func checkNames[V any](kind string, names []string, known map[string]V) error {
	for _, name := range names {
		if _, ok := known[name]; !ok {
			return fmt.Errorf("unknown %s %q; expected one of %v", kind, name, slices.Sorted(maps.Keys(known)))
		}
	}
	return nil
}

func run(ctx context.Context, args []string, out io.Writer) (err error) {
	o, err := parseOptions(args)
	if err != nil {
		return err
	}
	if o.profile != "" {
		file, err := os.Create(o.profile)
		if err != nil {
			return err
		}
		defer file.Close() //nolint:errcheck // pprof rejects an incomplete profile
		if err := pprof.StartCPUProfile(file); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
	}
	for _, name := range o.engines {
		if err := runOn(ctx, engines[name], o, out); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

func runOn(ctx context.Context, e engine, o options, out io.Writer) error {
	server, stopProxy, err := faults.StartDistant(os.Getenv(e.variable))
	if err != nil {
		return err
	}
	defer stopProxy()
	e.server = server
	dir, err := os.MkdirTemp("", "outrider-bench")
	if err != nil {
		return err
	}
	b := &bench{options: o, dir: dir, engine: e, report: report{out}, databases: map[string]*database{}}
	return errors.Join(b.runScenarios(ctx), b.close(context.WithoutCancel(ctx)), os.RemoveAll(dir))
}

// bench runs scenarios on one server.
type bench struct {
	options
	report
	engine    engine
	dir       string // for temporary files
	databases map[string]*database
}

func (b *bench) runScenarios(ctx context.Context) error {
	for _, name := range b.scenarios {
		b.heading(b.engine.name + ": " + name)
		if err := scenarios[name](b, ctx); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// load only creates the databases, for a later run with -keep.
func (b *bench) load(ctx context.Context) error {
	if _, _, err := b.histories(ctx); err != nil {
		return err
	}
	if _, err := b.expired(ctx); err != nil {
		return err
	}
	_, err := b.rejected(ctx)
	return err
}
