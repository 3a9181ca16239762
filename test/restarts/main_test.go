package restarts

import (
	"flag"
	"fmt"
	"os"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

var (
	seeds     = flag.Int("restarts.seeds", 0, "the number of seeds on each database")
	firstSeed = flag.Int("restarts.first", 0, "the first seed")
)

func TestMain(m *testing.M) { os.Exit(testdb.Reusing(m).Run()) }

func TestRestarts(t *testing.T) {
	count := *seeds
	if count == 0 {
		count = testkit.Form(2, 10)
	}
	for seed := *firstSeed; seed < *firstSeed+count; seed++ {
		for _, dialect := range []string{"postgres", "mysql"} {
			t.Run(fmt.Sprintf("%03d-%s", seed, dialect), func(t *testing.T) {
				t.Parallel()
				newScenario(t, uint64(seed), dialect).run()
			})
		}
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
