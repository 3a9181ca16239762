package pubsubsink

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"

	"github.com/outrider-dev/outrider/internal/sinkkit/tlsfiles"
)

// streamsPerConnection is the number of concurrent requests that Google's servers allow on a connection.
const streamsPerConnection = 100

// pool limits the concurrent requests, and spreads them over as few connections as possible.
type pool struct {
	slots       chan struct{}
	connections []*connection
}

type connection struct {
	*grpc.ClientConn
	streams atomic.Int32
}

func newPool(cfg Config) (*pool, error) {
	transport, err := transportCredentials(cfg)
	if err != nil {
		return nil, err
	}
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(transport), grpc.WithUserAgent("outrider"),
		grpc.WithDisableRetry(), grpc.WithDisableServiceConfig(), // the relay retries
		grpc.WithConnectParams(grpc.ConnectParams{ // by default, gRPC waits up to two minutes to reconnect
			Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: 2 * time.Second},
			MinConnectTimeout: cfg.Timeout,
		}),
		// Without pings, requests would time out on a dead connection until TCP notices.
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 30 * time.Second, Timeout: 10 * time.Second}),
	}
	if cfg.dial != nil {
		options = append(options, grpc.WithContextDialer(cfg.dial))
	}
	p := &pool{slots: make(chan struct{}, cfg.MaxInFlight)}
	for len(p.connections)*streamsPerConnection < cfg.MaxInFlight {
		// passthrough resolves the name for each connection. The DNS resolver has a long backoff of its own.
		conn, err := grpc.NewClient("passthrough:///"+cfg.address(), options...)
		if err != nil {
			return nil, errors.Join(err, p.close())
		}
		p.connections = append(p.connections, &connection{ClientConn: conn})
	}
	return p, nil
}

// acquire waits until a request may start. The caller must release the connection.
func (p *pool) acquire(ctx context.Context) (*connection, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	select {
	case p.slots <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	for i := 0; ; i = (i + 1) % len(p.connections) { // the slot guarantees a free stream
		c := p.connections[i]
		if c.streams.Add(1) <= streamsPerConnection {
			return c, nil
		}
		c.streams.Add(-1)
	}
}

func (p *pool) release(c *connection) {
	c.streams.Add(-1)
	<-p.slots
}

func (p *pool) close() (err error) {
	for _, c := range p.connections {
		err = errors.Join(err, c.Close())
	}
	return err
}

func transportCredentials(cfg Config) (credentials.TransportCredentials, error) {
	switch {
	case cfg.Emulator != "":
		return insecure.NewCredentials(), nil
	case cfg.TLS == nil:
		return credentials.NewTLS(nil), nil
	}
	files, err := tlsfiles.Load(cfg.TLS)
	if err != nil {
		return nil, err
	}
	return rotatingTLS{credentials.NewTLS(files.Current()), files}, nil
}

// rotatingTLS uses the current certificate files for each connection.
type rotatingTLS struct {
	credentials.TransportCredentials
	files *tlsfiles.Loader
}

func (r rotatingTLS) ClientHandshake(ctx context.Context, authority string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return credentials.NewTLS(r.files.Current()).ClientHandshake(ctx, authority, conn)
}

func (r rotatingTLS) Clone() credentials.TransportCredentials { return r }
