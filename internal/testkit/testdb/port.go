package testdb

import (
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"testing"
)

var given sync.Map // ports that tests of this process have

// FreePort is one for a server that a test starts by itself. Nobody listens on it, nor on the one that is
// 10,000 above it, which a cluster of Redis needs. Both are below those that the system gives to
// connections, so that none has taken it until the server begins.
func FreePort(t testing.TB) int {
	t.Helper()
	for range 1000 {
		port := 20_000 + rand.IntN(2700)
		if _, taken := given.LoadOrStore(port, true); !taken && isFree(port) && isFree(port+10_000) {
			return port
		}
	}
	t.Fatal("testdb: no port is free")
	return 0
}

// AssignedPort returns a loopback port that the system has chosen. Start the server on it at once.
func AssignedPort(t testing.TB) int {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	// Linux does not assign the port again while this connection is in TIME_WAIT, but a server can bind it.
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	server, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	return int(netip.MustParseAddrPort(l.Addr().String()).Port())
}

func isFree(port int) bool {
	l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
	return err == nil && l.Close() == nil
}
