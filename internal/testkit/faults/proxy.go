// Package faults breaks connections on purpose, for tests: between a client and
// a real server, at a moment of the test's choosing.
package faults

import (
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
)

// Proxy stands between a client and a TCP server.
type Proxy struct {
	listener net.Listener

	mu     sync.Mutex
	target func() string
	links  map[*link]struct{}
	lose   func(request []byte) bool
	down   bool
	// refused is how many connections were turned away.
	refused int
	wg      sync.WaitGroup

	roundTrips atomic.Int64
	delay      atomic.Int64 // see SetDelay
}

// link is a client's connection, and the one to its server.
type link struct {
	client, server net.Conn
	hung           atomic.Bool
}

// Unresponsive is a target that accepts connections and never answers.
const Unresponsive = "unresponsive"

// NewProxy listens on a free loopback port and forwards to target (host:port)
// until the test ends.
func NewProxy(t testing.TB, target string) *Proxy {
	t.Helper()
	return proxy(t, target, nil)
}

// NewTLSProxy is one that clients have to speak TLS with, and the server does not.
func NewTLSProxy(t testing.TB, target string, c *tls.Config) *Proxy {
	t.Helper()
	return proxy(t, target, c)
}

func proxy(t testing.TB, target string, c *tls.Config) *Proxy {
	t.Helper()
	p, err := listen(target, c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.close)
	return p
}

func listen(target string, c *tls.Config) (*Proxy, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	if c != nil {
		l = tls.NewListener(l, c)
	}
	p := &Proxy{listener: l, links: map[*link]struct{}{}}
	p.MoveTo(target)
	p.wg.Go(p.accept)
	return p, nil
}

func (p *Proxy) close() {
	_ = p.listener.Close()
	p.SetDown(true)
	p.wg.Wait()
}

// Addr is where the proxy listens.
func (p *Proxy) Addr() string { return p.listener.Addr().String() }

// MoveTo sends new connections to another server, as a DNS change does. Open connections remain.
func (p *Proxy) MoveTo(target string) { p.Route(func() string { return target }) }

// Route calls target to choose the server of each new connection. The calls do not overlap.
func (p *Proxy) Route(target func() string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.target = target
}

// Hang disconnects the open connections from their server. Their clients get neither an answer nor an error.
func (p *Proxy) Hang() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for l := range p.links {
		l.hung.Store(true)
		_ = l.server.Close()
	}
}

// LoseAnswer lets the next request that match accepts reach the server, swallows
// the answer, and breaks that connection: the client cannot know what became
// of it.
func (p *Proxy) LoseAnswer(match func(request []byte) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lose = match
}

// Refused is how many connections were turned away while the server was down.
func (p *Proxy) Refused() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.refused
}

// RoundTrips returns how often the server has begun to respond to a request, on all connections.
func (p *Proxy) RoundTrips() int { return int(p.roundTrips.Load()) }

// Cut breaks every connection; new ones are served.
func (p *Proxy) Cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for l := range p.links {
		_ = l.client.Close()
		_ = l.server.Close()
	}
}

// SetDown makes the server unreachable, or reachable again.
func (p *Proxy) SetDown(down bool) {
	p.mu.Lock()
	p.down = down
	p.mu.Unlock()
	if down {
		p.Cut()
	}
}

func (p *Proxy) accept() {
	for {
		c, err := p.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err == nil {
			p.wg.Go(func() { p.serve(c) })
		}
	}
}

func (p *Proxy) connect(client net.Conn) (l *link, err error) {
	p.mu.Lock()
	target := p.target()
	p.mu.Unlock()
	l = &link{client: client}
	if target == Unresponsive {
		l.hung.Store(true)
		l.server, _ = net.Pipe()
		return l, l.server.Close()
	}
	l.server, err = net.Dial("tcp", target)
	return l, err
}

func (p *Proxy) serve(client net.Conn) {
	defer client.Close()
	l, err := p.connect(client)
	if err != nil {
		return
	}
	server := l.server
	defer server.Close()
	if !p.enter(l) {
		return
	}
	defer p.leave(l)
	swallow := make(chan struct{})
	var once sync.Once
	var requested atomic.Bool
	done := make(chan struct{})
	responses := p.delayed(server, done)
	go func() {
		defer close(done)
		buf := make([]byte, 64<<10)
		for {
			n, err := responses.Read(buf)
			if l.hung.Load() {
				return
			}
			if err != nil {
				_ = client.Close()
				return
			}
			if requested.Swap(false) {
				p.roundTrips.Add(1)
			}
			select {
			case <-swallow: // answered, and nobody hears it
				_ = client.Close()
				_ = server.Close()
				return
			default:
			}
			if _, err := client.Write(buf[:n]); err != nil {
				return
			}
		}
	}()
	buf := make([]byte, 64<<10)
	for {
		n, err := client.Read(buf)
		if err != nil {
			break
		}
		if p.loses(buf[:n]) {
			once.Do(func() { close(swallow) })
		}
		requested.Store(true)
		if _, err := server.Write(buf[:n]); err != nil && !l.hung.Load() {
			break
		}
	}
	_ = server.Close()
	<-done
}

func (p *Proxy) loses(request []byte) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.lose == nil || !p.lose(request) {
		return false
	}
	p.lose = nil
	return true
}

func (p *Proxy) enter(l *link) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.down {
		p.refused++
		return false
	}
	p.links[l] = struct{}{}
	return true
}

func (p *Proxy) leave(l *link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.links, l)
}
