package testdb

import (
	"net"
	"net/netip"
	"testing"
	"time"
)

// AssignedPort returns a loopback port that the system has chosen. Start the server on it at once.
func AssignedPort(t testing.TB) int {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer closeListener(l)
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

// closeListener returns when the port refuses connections. A process that another test is starting has a copy
// of the listener until its exec. That copy would pass for the server, and then reset the connections.
func closeListener(l net.Listener) {
	_ = l.Close()
	for tick := time.Tick(time.Millisecond); ; <-tick {
		conn, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			return
		}
		_ = conn.Close()
	}
}
