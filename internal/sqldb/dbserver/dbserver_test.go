package dbserver

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

var primaryA, primaryB, replicaB = Identity{Run: "a"}, Identity{Run: "b"}, Identity{Run: "b", ReadOnly: true}

// connection is a Link with both ends of its socket.
type connection struct {
	*Link
	client, server net.Conn
}

func dial(t *testing.T, tracker *Tracker, probe Probe) connection {
	t.Helper()
	client, server := net.Pipe()
	link := tracker.NewLink(probe)
	socket, err := link.Dialer(func(context.Context, string, string) (net.Conn, error) { return client, nil })(t.Context(), "", "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { socket.Close() })
	return connection{link, socket, server}
}

func login(t *testing.T, tracker *Tracker, server Identity, probe Probe) connection {
	t.Helper()
	c := dial(t, tracker, probe)
	wantError(t, c.Admit(server, true), nil)
	return c
}

// query waits for one byte from the server.
func (c connection) query() <-chan error {
	result := make(chan error, 1)
	go func() {
		_, err := c.client.Read(make([]byte, 1))
		result <- err
	}()
	return result
}

func (c connection) respond() { _, _ = c.server.Write([]byte{0}) } // query reports a failure

func wantError(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("error = %v, want %v", got, want)
	}
}

func TestNewPrimaryEndsTheTerm(t *testing.T) {
	tracker := newTracker()
	term := tracker.Term()
	old := login(t, tracker, primaryA, nil)
	login(t, tracker, Identity{Run: "a", ReadOnly: true}, nil)
	wantError(t, term.Run(t.Context(), func(ctx context.Context) error { return ctx.Err() }), nil)

	wantError(t, term.Run(t.Context(), func(ctx context.Context) error {
		login(t, tracker, primaryB, nil)
		return ctx.Err()
	}), ErrChanged)
	wantError(t, <-old.query(), ErrChanged)

	login(t, tracker, primaryA, nil) // a return to the first server does not revive the term
	wantError(t, term.Run(t.Context(), func(context.Context) error { return nil }), ErrChanged)
	wantError(t, tracker.Term().Run(t.Context(), func(context.Context) error { return io.EOF }), io.EOF)
}

func TestReplicasServeOnlyUntilAPrimaryIsFound(t *testing.T) {
	tracker := newTracker()
	connect := func(servers ...Identity) (attempts int, c connection, err error) {
		c, err = Connect(func(lastAttempt bool) (connection, error) {
			c, server := dial(t, tracker, nil), servers[attempts%len(servers)]
			attempts++
			return c, c.Admit(server, lastAttempt)
		})
		return attempts, c, err
	}
	attempts, reader, err := connect(replicaB)
	if err != nil || attempts != loginAttempts {
		t.Fatalf("first connection to a replica: %d attempts, %v", attempts, err)
	}
	if attempts, _, err := connect(Identity{Run: "c", ReadOnly: true}); err != nil || attempts != 1 || !reader.Reusable() {
		t.Fatalf("connection to another replica: %d attempts, %v", attempts, err)
	}
	writer := login(t, tracker, primaryA, nil)
	wantError(t, reader.Err(), ErrChanged)
	if attempts, _, err := connect(replicaB, replicaB, primaryA); err != nil || attempts != 3 {
		t.Fatalf("connection through a mixed address: %d attempts, %v", attempts, err)
	}
	_, _, err = connect(replicaB)
	wantError(t, err, ErrReplica)
	wantError(t, writer.Err(), nil)
}

func TestConnectionsToAReadOnlyServerAreReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := newTracker()
		writable, readOnly := login(t, tracker, primaryB, nil), login(t, tracker, replicaB, nil)
		if time.Sleep(readOnlyLifetime); !writable.Reusable() || readOnly.Reusable() {
			t.Errorf("reusable: writable %v, read-only %v", writable.Reusable(), readOnly.Reusable())
		}
	})
}

func TestProbe(t *testing.T) {
	hang := func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}
	for name, test := range map[string]struct {
		probe func(context.Context, connection) error
		want  error
	}{
		"slow statement":       {func(_ context.Context, c connection) error { return c.Admit(primaryA, true) }, nil},
		"new primary":          {func(_ context.Context, c connection) error { return c.Admit(primaryB, true) }, ErrChanged},
		"hung server":          {func(ctx context.Context, _ connection) error { return hang(ctx) }, ErrUnresponsive},
		"too many connections": {func(context.Context, connection) error { return errors.New("refused") }, nil},
		"DNS outage":           {func(ctx context.Context, _ connection) error { return &net.DNSError{UnwrapErr: hang(ctx)} }, nil},
		"queue of a pooler": {func(ctx context.Context, c connection) error {
			c.query()
			c.respond()
			return hang(ctx)
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tracker := newTracker()
				probe := func(ctx context.Context) error { return test.probe(ctx, dial(t, tracker, nil)) }
				busy, idle := login(t, tracker, primaryA, probe), login(t, tracker, primaryA, probe)
				time.Sleep(time.Minute)
				wantError(t, idle.Err(), nil) // an idle process sends no probe
				result := busy.query()
				time.Sleep(10 * time.Second)
				synctest.Wait()
				busy.respond()
				wantError(t, <-result, test.want)
				if wantError(t, idle.Err(), test.want); idle.Reusable() != (test.want == nil) {
					t.Errorf("the idle connection is reusable: %v", idle.Reusable())
				}
			})
		})
	}
}

func TestOneTimeoutReplacesIdleConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := newTracker()
		busy, idle := login(t, tracker, primaryA, nil), login(t, tracker, primaryA, nil)
		wantError(t, busy.client.SetDeadline(time.Now().Add(time.Second)), nil)
		if <-busy.query() == nil || idle.Reusable() || idle.Err() != nil || !login(t, tracker, primaryA, nil).Reusable() {
			t.Errorf("idle connection: reusable %v, %v", idle.Reusable(), idle.Err())
		}
	})
}

func TestNewPrimaryDoesNotAbandonACancelRequest(t *testing.T) {
	tracker := newTracker()
	old := login(t, tracker, primaryA, nil)
	client, server := net.Pipe()
	socket, err := old.Dialer(func(context.Context, string, string) (net.Conn, error) { return client, nil })(t.Context(), "", "")
	wantError(t, err, nil)
	defer socket.Close()
	request := connection{old.Link, socket, server}
	result := request.query()
	login(t, tracker, primaryB, nil)
	request.respond()
	wantError(t, <-result, nil)
}

func TestLostConnectionIsClosedWhileOthersWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker, answers := newTracker(), func(context.Context) error { return nil }
		slow, lost, unknown := login(t, tracker, primaryA, answers), login(t, tracker, primaryA, answers), login(t, tracker, primaryA, answers)
		slow.SetInquiry(func(context.Context) (bool, error) { return true, nil })
		lost.SetInquiry(func(context.Context) (bool, error) { return false, nil })
		unknown.SetInquiry(func(context.Context) (bool, error) { return false, io.EOF })
		slowResult, lostResult, unknownResult := slow.query(), lost.query(), unknown.query()
		time.Sleep(time.Minute)
		wantError(t, <-lostResult, ErrUnresponsive)
		slow.respond()
		unknown.respond()
		wantError(t, errors.Join(<-slowResult, <-unknownResult), nil)
	})
}

func TestLoginTimeoutInAClusterIsNoConnectionLimit(t *testing.T) {
	for _, cluster := range []bool{false, true} {
		tracker := newTracker()
		c := login(t, tracker, Identity{Run: "a", MultiPrimary: cluster}, nil)
		result := c.query()
		c.respond()
		wantError(t, <-result, nil)
		if got := tracker.WasQueued(context.DeadlineExceeded); got == cluster {
			t.Errorf("cluster %v: WasQueued = %v", cluster, got)
		}
	}
}
