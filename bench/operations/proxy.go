package main

import (
	"context"
	"io"
	"net"
	"sync/atomic"
)

// countingProxy forwards TCP connections, and counts the requests that get a response.
type countingProxy struct {
	net.Listener
	roundTrips atomic.Int64
}

func newCountingProxy(ctx context.Context, address string) (*countingProxy, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	p := &countingProxy{Listener: listener}
	go func() {
		for client, err := p.Accept(); err == nil; client, err = p.Accept() {
			go p.forward(ctx, client, address)
		}
	}()
	return p, nil
}

// forward reports errors to the client by closing its connection.
func (p *countingProxy) forward(ctx context.Context, client net.Conn, address string) {
	defer client.Close()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return
	}
	server := &countingConn{Conn: conn, roundTrips: &p.roundTrips}
	go func() {
		defer conn.Close()
		_, _ = io.Copy(server, client)
	}()
	_, _ = io.Copy(client, server)
}

type countingConn struct {
	net.Conn
	waiting    atomic.Bool
	roundTrips *atomic.Int64
}

func (c *countingConn) Write(p []byte) (int, error) {
	c.waiting.Store(true)
	return c.Conn.Write(p)
}

func (c *countingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && c.waiting.Swap(false) {
		c.roundTrips.Add(1)
	}
	return n, err
}
