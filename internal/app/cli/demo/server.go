package demo

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"time"
)

// server serves HTTP on a loopback port that the system assigns, and uses the same port
// after a restart. Its methods must not be called concurrently.
type server struct {
	handler http.Handler
	address string       // empty before the first start
	running *http.Server // nil while it is stopped
	served  chan error
}

func (s *server) start(ctx context.Context) error {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", cmp.Or(s.address, "127.0.0.1:0"))
	if err != nil {
		return err
	}
	running, served := &http.Server{Handler: s.handler, ReadHeaderTimeout: time.Minute}, make(chan error, 1)
	go func() { served <- running.Serve(listener) }()
	s.address, s.running, s.served = listener.Addr().String(), running, served
	return nil
}

// stop closes the port and all connections, as a crash would.
func (s *server) stop() {
	if s.up() {
		_ = s.running.Close() // no request needs to finish
		<-s.served            //nolint:errcheck // http.ErrServerClosed
		s.running = nil
	}
}

func (s *server) up() bool { return s.running != nil }

func (s *server) url() string { return "http://" + s.address + "/events" }
