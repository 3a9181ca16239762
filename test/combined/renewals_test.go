package combined

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
)

func TestStatusNamesTheSettingForSlowRenewals(t *testing.T) {
	t.Parallel()
	testkit.Timed(t, "the duration of renewals")
	eachLayout(t, []layout{postgresAdopted}, func(t *testing.T, g *guest) {
		address, err := url.Parse(g.dsn)
		check(t, err)
		proxy := faults.NewProxy(t, address.Host)
		address.Host = proxy.Addr()
		g.dsn = address.String()
		g.prepare()
		g.startRelay()
		proxy.SetDelay(650 * time.Millisecond)
		defer proxy.SetDelay(0)
		if status := g.awaitStatus("take too long for relay.grace: 1s"); strings.Contains(status, "no relay is running") {
			t.Error(status)
		}
	})
}
