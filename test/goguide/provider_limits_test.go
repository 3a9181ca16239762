package goguide

import (
	"fmt"
	"path"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/doctest"
	"github.com/outrider-dev/outrider/test/slowapi"
)

func TestProviderLimits(t *testing.T) {
	testkit.Timed(t, "rates, as a provider counts them")
	built := program{T: t, dir: t.TempDir()}
	guide := slowapi.GuideBlock(t, "go", "limited") + slowapi.GuideBlock(t, "go", "report-cost")
	built.check(built.build(withImports(guide + doctest.Read(t, "test/goguide/testdata/provider_limits.txt").Text)))
	mapping := doctest.Read(t, "docs/guides/task-queue.md").Blocks("yaml")[0].Code + "      type: =Classify\n"

	start := func(t *testing.T, d slowapi.Deployment) slowapi.Instance {
		t.Helper()
		p, config := program{t, built.dir, d.Database}, string(d.Settings.YAML())
		if d.Adopted {
			config += mapping
		}
		log := path.Base(path.Dir(d.API)) + "-" + path.Base(d.API)
		cmd := p.launch(log, "API_URL="+d.API, "CONFIG="+config, fmt.Sprint("ADOPTED=", d.Adopted))
		p.awaitLog(log, "ready")
		return slowapi.Instance{Stop: func() { p.stop(cmd) }, Kill: func() {
			p.check(cmd.Process.Kill())
			_ = cmd.Wait() // reports the signal
		}}
	}
	if !slowapi.RealDurations() {
		slowapi.RunLimitCases(t, slowapi.ShortLimitCases(t), start, testkit.Variants(t, outrider.Postgres, outrider.MySQL)...)
		return
	}
	slowapi.RunLimitCases(t, slowapi.LimitCases(t), start, outrider.Postgres, outrider.MySQL)
	slowapi.RunLimitCases(t, slowapi.AdoptedLimitCases(t), start, outrider.MySQL)
}
