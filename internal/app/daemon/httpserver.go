package daemon

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

// addressRetry is the interval between attempts to get an address that another process has.
const addressRetry = 2 * time.Second

// httpServer is a server whose handler and certificates can be replaced.
type httpServer struct {
	address atomic.Pointer[string] // empty until it listens
	current atomic.Pointer[endpoint]
	users   int // daemons; guarded by endpoints.mu
	server  *http.Server

	stopRetries context.CancelFunc
	running     sync.WaitGroup
	err         error // of Serve; valid once running has ended
}

func newHTTPServer(e endpoint) *httpServer {
	s := &httpServer{stopRetries: func() {}}
	s.address.Store(new(""))
	s.current.Store(&e)
	s.server = &http.Server{
		Handler:           http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.current.Load().handler.ServeHTTP(w, r) }),
		ReadHeaderTimeout: ctxtime.Limit(5 * time.Second),
		WriteTimeout:      30 * time.Second,
		IdleTimeout:       time.Minute,
		MaxHeaderBytes:    16 << 10,
	}
	return s
}

// listen serves in the background, unless it cannot get the address.
func (s *httpServer) listen(ctx context.Context) error {
	e := s.current.Load()
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", e.address)
	if err != nil {
		return err
	}
	s.address.Store(new(l.Addr().String()))
	if e.tls != nil {
		l = tls.NewListener(l, &tls.Config{
			MinVersion:         tls.VersionTLS12,
			GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return s.current.Load().tls, nil },
		})
	}
	s.running.Go(func() { s.err = s.server.Serve(l) })
	return nil
}

// listenLater repeats listen in the background, until it succeeds or the server is stopped.
func (s *httpServer) listenLater(ctx context.Context) {
	ctx, s.stopRetries = context.WithCancel(context.WithoutCancel(ctx))
	s.running.Go(func() {
		for ctxtime.Sleep(ctx, addressRetry) {
			if s.listen(ctx) == nil {
				s.current.Load().announce(*s.address.Load())
				return
			}
		}
	})
}

func isAddressInUse(err error) bool {
	const windowsAddressInUse = syscall.Errno(10048)
	return errors.Is(err, syscall.EADDRINUSE) || errors.Is(err, windowsAddressInUse)
}

// stop gives requests one second to finish, and then closes their connections.
func (s *httpServer) stop(ctx context.Context) error {
	s.stopRetries()
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if err := s.server.Shutdown(ctx); err != nil {
		_ = s.server.Close() // Shutdown has already closed the listener
	}
	s.running.Wait()
	if errors.Is(s.err, http.ErrServerClosed) {
		return nil
	}
	return s.err
}
