//go:build linux

package failover

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/ops"
)

func TestBulkOperationContinuesAfterASwitchover(t *testing.T) {
	onSources(t, testkit.Variants(t, source{mariaDB, stream}, source{mariaDB, rowLayout}, source{postgres, stream}), func(t *testing.T, s source) {
		d := deploy(t, settings{source: s})
		d.run("migrate", "up", "--set", "ops")
		d.awaitDelivery(d.app.write(d.a, 10))
		await(t, d.checkStatus)
		before, ledger := len(d.receiver.received()), d.app.ledger(d.a)
		checkResent := func(want int) error {
			resent := map[int]bool{}
			for _, got := range d.receiver.received()[before:] {
				resent[got.n] = true
			}
			if len(resent) < want {
				return fmt.Errorf("%d events were resent, want %d", len(resent), want)
			}
			return nil
		}

		var preview ops.Preview
		check(t, d.query(&preview, "replay", "--all", "--destination", "first", "--dry-run"))
		replay := []string{"replay", "--token", preview.Token, "--reason", "test", "--canary", "2"}
		d.receiver.hold(func() { // the operation waits for its canary
			d.run(append(replay, "--detach")...)
			await(t, func() error { return checkResent(1) })
			d.switchOver()
			d.moveAddress(d.b)
		})
		await(t, func() error { return checkResent(len(ledger)) })
		d.run(replay...) // fails unless every event has succeeded
		d.verify()
	})
}

func TestPauseHoldsThroughASwitchoverAndAReload(t *testing.T) {
	onSources(t, testkit.Variants(t, source{mariaDB, stream}, source{postgres, stream}), func(t *testing.T, s source) {
		d := deploy(t, settings{source: s})
		awaitLog := func(text string) {
			await(t, func() error {
				if !strings.Contains(d.relays[0].log(), text) {
					return errors.New("the relay has not logged: " + text)
				}
				return nil
			})
		}
		onlySecondDelivers := func() {
			e := d.app.write(d.b, 1)[0]
			await(t, func() error {
				if d.receiver.arrivals("second")[e.n] == 0 {
					return fmt.Errorf("second lacks %+v", e)
				}
				return nil
			})
		}
		d.run("migrate", "up", "--set", "ops")
		d.run("pause", "first")
		awaitLog("destination paused")
		before := len(d.receiver.arrivals("first"))

		d.switchOver()
		d.moveAddress(d.b)
		onlySecondDelivers()
		d.LeaseTTL *= 2
		d.writeConfiguration()
		awaitLog("configuration reloaded")
		onlySecondDelivers()
		if sent := len(d.receiver.arrivals("first")) - before; sent > 0 {
			t.Fatalf("%d events were sent during the pause", sent)
		}
		d.run("resume", "first")
		d.verify()
	})
}
