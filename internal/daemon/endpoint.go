package daemon

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/outrider-dev/outrider/admin"
	"github.com/outrider-dev/outrider/internal/ctxtime"
)

// endpoint is an HTTP handler and the address at which a Daemon serves it.
type endpoint struct {
	name    string
	address string
	tls     *tls.Config // nil: plain HTTP
	handler http.Handler
}

// endpoints are the HTTP servers of a process. The daemons before and after a reload
// share a server if its address is unchanged, so no connection is dropped.
type endpoints struct {
	// admin is the handler in use, whose browser sessions its successor takes over.
	admin atomic.Pointer[admin.Handler]

	mu      sync.Mutex
	servers map[[2]string]*httpServer // by name and configured address
}

func newEndpoints() *endpoints {
	return &endpoints{servers: map[[2]string]*httpServer{}}
}

// serve starts an endpoint and returns its actual address. If the previous daemon
// has the same endpoint, its handler stays in use until activateEndpoints is called.
func (d *Daemon) serve(ctx context.Context, e endpoint) (string, error) {
	all, key := d.endpoints, [2]string{e.name, e.address}
	all.mu.Lock()
	defer all.mu.Unlock()
	s := all.servers[key]
	if s == nil {
		var err error
		if s, err = startHTTPServer(ctx, e); err != nil {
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
	return s.address, nil
}

// activateEndpoints directs new requests to this daemon's handlers.
func (d *Daemon) activateEndpoints() {
	for _, activate := range d.activations {
		activate()
	}
}

// httpServer is a server whose handler and certificates can be replaced.
type httpServer struct {
	address string
	current atomic.Pointer[endpoint]
	users   int // daemons; guarded by endpoints.mu
	server  *http.Server
	served  chan error
}

func startHTTPServer(ctx context.Context, e endpoint) (*httpServer, error) {
	var lc net.ListenConfig
	l, err := lc.Listen(ctx, "tcp", e.address)
	if err != nil {
		return nil, err
	}
	s := &httpServer{address: l.Addr().String(), served: make(chan error, 1)}
	s.current.Store(&e)
	if e.tls != nil {
		l = tls.NewListener(l, &tls.Config{
			MinVersion:         tls.VersionTLS12,
			GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return s.current.Load().tls, nil },
		})
	}
	s.server = &http.Server{
		Handler:           http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.current.Load().handler.ServeHTTP(w, r) }),
		ReadHeaderTimeout: ctxtime.Limit(5 * time.Second),
		WriteTimeout:      30 * time.Second,
		IdleTimeout:       time.Minute,
		MaxHeaderBytes:    16 << 10,
	}
	go func() { s.served <- s.server.Serve(l) }()
	return s, nil
}

// stop gives requests one second to finish, and then closes their connections.
func (s *httpServer) stop(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if err := s.server.Shutdown(ctx); err != nil {
		_ = s.server.Close() // Shutdown has already closed the listener
	}
	if err := <-s.served; !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
