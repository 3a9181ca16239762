package daemon

import (
	"context"
	"net/http"
	"sync"

	"github.com/outrider-dev/outrider/admin"
	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/internal/app/daemon/private"
)

// signInToken is the credential of a console that has no configured ones. A reload keeps it, and with
// it the browser sessions, unless the address changes: another program can then take the old address,
// and receive the token from a link.
type signInToken struct{ listen, value string }

// signInTokenFor returns the token of the console at the configured address listen.
func (d *Daemon) signInTokenFor(listen string) signInToken {
	token := d.endpoints.signIn.Load()
	if token == nil || token.listen != listen {
		token = &signInToken{listen, access.NewToken()}
	}
	d.endpoints.signIn.CompareAndSwap(nil, token)
	d.activations = append(d.activations, func() { d.endpoints.signIn.Store(token) })
	return *token
}

func (t signInToken) credential() access.Credential {
	return access.Credential{Principal: access.Principal{Name: "admin", Role: access.Admin}, Hash: access.HashToken(t.value)}
}

// admitOwner prepares the API of c for the commands of this process's user. The result tells them
// the console's URL and token. Delivery does not depend on that, so it only logs a failure.
func (d *Daemon) admitOwner(ctx context.Context, c admin.Config, token signInToken) (publish func(url string), _ error) {
	var requests *drainer
	server := private.NewServer(func() http.Handler { return requests })
	c.Access, c.Previous = access.Config{Authenticate: server.Authenticate}, nil
	handler, err := admin.New(c)
	if err != nil {
		return nil, err
	}
	requests = newDrainer(d.silences.endAfterChanges(handler))
	endpoint, stop, listenErr := server.Listen(ctx)
	published, withdraw := context.WithCancel(context.WithoutCancel(ctx))
	var maintaining sync.WaitGroup
	d.cleanups.add("commands", func(ctx context.Context) error {
		withdraw()
		maintaining.Wait()
		if listenErr == nil {
			defer stop()
		}
		return requests.drain(ctx)
	})
	return func(url string) {
		console, err := private.Console{Endpoint: endpoint, URL: url, SignInToken: token.value}, listenErr
		if err == nil {
			err = console.Publish()
		}
		if err != nil {
			d.log.Warn("cannot store the console's token for commands; delivery is not affected", "error", err,
				"hint", "set HOME or TMPDIR to a writable directory, or add admin.tokens to the file; see docs/guides/access.md")
			return
		}
		maintaining.Go(func() { console.Maintain(published) })
	}, nil
}
