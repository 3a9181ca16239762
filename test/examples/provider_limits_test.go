package examples

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/test/slowapi"
)

var installLimits = installer("limits")

func TestSpringProviderLimits(t *testing.T) {
	testkit.Timed(t, "rates, as a provider counts them")
	installSpring(t)
	dir := installLimits(t)
	cases := slowapi.ShortLimitCases(t)
	if slowapi.RealDurations() {
		cases = slowapi.LimitCases(t)
	}
	slowapi.RunLimitCases(t, cases, func(t *testing.T, with slowapi.Deployment) slowapi.Instance {
		t.Helper()
		d, ready := deploySpring(t, "limits", func(testing.TB) string { return with.Database }), filepath.Join(t.TempDir(), "ready")
		d.dir, d.env = dir, append(d.env, "API_URL="+with.API, "READY="+ready)
		args := append(with.Settings.SpringArguments(), "--outrider.migrations.enabled=true", "--outrider.migrations.sets=tasks,ops",
			"--spring.main.keep-alive=true", "--spring.datasource.hikari.minimum-idle=0")
		app := d.start("java", d.javaArguments(args...)...)
		testkit.Eventually(t, func() error {
			_, err := os.Stat(ready)
			return err
		})
		return slowapi.Instance{Stop: func() { d.terminate(app) }, Kill: func() {
			d.must(d.child(app).Kill())
			app.kill()
		}}
	}, outrider.Postgres, outrider.MySQL)
}

func TestEmbeddedProviderLimits(t *testing.T) {
	testkit.Timed(t, "rates, as a provider counts them")
	for _, p := range []project{fastAPI, express} {
		t.Run(p.guide, func(t *testing.T) {
			p.install(t)
			slowapi.RunLimitCases(t, slowapi.ShortLimitCases(t), func(t *testing.T, with slowapi.Deployment) slowapi.Instance {
				t.Helper()
				d := p.deployOn(t, func(testing.TB) string { return with.Database })
				d.must(os.WriteFile(d.config, with.Settings.YAML(), 0o600))
				app := p.start(d, "limits", "API_URL="+with.API, "CONFIG="+d.config)
				return slowapi.Instance{Stop: func() { d.terminate(app) }}
			}, outrider.Postgres, outrider.MySQL)
		})
	}
}
