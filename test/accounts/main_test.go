package accounts

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// Kinds of source.
const (
	stream   = "stream"
	rows     = "rows"
	adopted  = "adopted"
	copies   = "copies" // an adopted table with a further destination
	captured = "captured"
	tasks    = "tasks"
)

type source struct{ Dialect, Kind string }

func (s source) String() string { return s.Dialect + "-" + s.Kind }

// sources has each kind of source once, and then further databases.
var sources = []source{
	{"postgres", stream}, {"mysql", stream}, {"mysql", rows}, {"sqlite", stream},
	{"sqlite", adopted}, {"postgres", copies}, {"postgres", captured}, {"sqlite", tasks},
	{"postgres", adopted}, {"mysql", adopted}, {"postgres", tasks},
}

const kinds = 8

// shortForm has the seeds of the cheapest sources on each database.
var shortForm = []int{0, 2, 3, 4, 7}

// sourceOf gives each kind at least one seed in 25. Most seeds use SQLite, which is several times cheaper.
func sourceOf(seed int) source {
	switch {
	case seed%200 < len(sources):
		return sources[seed%200]
	case seed%25 < kinds:
		return sources[seed%25]
	}
	return source{"sqlite", []string{stream, adopted, stream, tasks}[seed%4]}
}

func TestMain(m *testing.M) { os.Exit(testdb.Reusing(m).Run()) }

func TestHistories(t *testing.T) {
	count, requested := len(sources), os.Getenv("OUTRIDER_HISTORIES")
	if requested != "" {
		var err error
		count, err = strconv.Atoi(requested)
		check(t, err)
	}
	for seed := range count {
		if requested == "" && !testkit.Full() && !slices.Contains(shortForm, seed) {
			continue
		}
		exhaustive := seed%200 == 3 || testkit.Full() && seed < len(sources)
		t.Run(fmt.Sprintf("%04d-%v", seed, sourceOf(seed)), func(t *testing.T) {
			t.Parallel()
			runHistory(t, uint64(seed), sourceOf(seed), exhaustive)
		})
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func selectAll[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(v T) bool { return !keep(v) })
}
