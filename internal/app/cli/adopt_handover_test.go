package cli

import (
	"strings"
	"testing"
)

func TestAdoptAdvisesOnIndexAndHandover(t *testing.T) {
	t.Parallel()
	a := newAdoptionOn(t, "sqlite", "shop_outbox", shopOutbox)
	args := []string{"adopt", "--db", a.dsn, "--table", a.table, "--query", "select * from shop_outbox where status = 'NEW' order by id"}
	for _, text := range []string{mustRun(t, args...), mustRun(t, append(args, "--to=log:")...)} {
		_, next, _ := strings.Cut(text, "# next: ")
		if !strings.Contains(text, `("status", "id")`) || !strings.Contains(next, "adopt --verify") || !strings.Contains(next, "stop your publisher") {
			t.Error(text)
		}
	}
}
