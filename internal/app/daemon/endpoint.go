package daemon

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/outrider-dev/outrider/admin"
)

// endpoint is an HTTP handler and the address at which a Daemon serves it.
type endpoint struct {
	name    string
	address string
	tls     *tls.Config // nil: plain HTTP
	handler http.Handler
	// announce gets the actual address of an endpoint that had to wait for it.
	announce func(address string)
}

// endpoints are the HTTP servers of a process. The daemons before and after a reload
// share a server if its address is unchanged, so no connection is dropped.
type endpoints struct {
	// admin is the handler in use, whose browser sessions its successor takes over.
	admin atomic.Pointer[admin.Handler]
	// signIn is nil unless the console runs without configured credentials.
	signIn atomic.Pointer[signInToken]

	mu      sync.Mutex
	servers map[[2]string]*httpServer // by name and configured address
}

func newEndpoints() *endpoints {
	return &endpoints{servers: map[[2]string]*httpServer{}}
}

// serve starts an endpoint and returns its actual address. If the previous daemon
// has the same endpoint, its handler stays in use until activateEndpoints is called.
// The address is empty while the endpoint waits for it; see Options.AwaitAddresses.
func (d *Daemon) serve(ctx context.Context, e endpoint) (string, error) {
	all, key := d.endpoints, [2]string{e.name, e.address}
	all.mu.Lock()
	defer all.mu.Unlock()
	s := all.servers[key]
	if s == nil {
		s = newHTTPServer(e)
		switch err := s.listen(ctx); {
		case isAddressInUse(err) && d.options.AwaitAddresses:
			d.log.Warn("another process has the address of "+e.name+"; this one takes it when it is free", "listen", e.address)
			s.listenLater(ctx)
		case err != nil:
			return "", err
		}
		all.servers[key] = s
	} else if (s.current.Load().tls == nil) != (e.tls == nil) {
		return "", fmt.Errorf("turning TLS on or off at %s requires a restart", e.address)
	}
	s.users++
	d.activations = append(d.activations, func() { s.current.Store(&e) })
	d.cleanups.add(e.name, func(ctx context.Context) error {
		all.mu.Lock()
		defer all.mu.Unlock()
		if s.users--; s.users > 0 {
			return nil
		}
		delete(all.servers, key)
		return s.stop(ctx)
	})
	return *s.address.Load(), nil
}

// activateEndpoints directs new requests to this daemon's handlers.
func (d *Daemon) activateEndpoints() {
	for _, activate := range d.activations {
		activate()
	}
}
