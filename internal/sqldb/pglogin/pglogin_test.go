package pglogin

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testtls"
)

// serveLogin requires a client certificate, and reports the password as the server parameter "password".
func serveLogin(conn net.Conn, encryption *tls.Config) {
	defer conn.Close()
	_, _ = io.ReadFull(conn, make([]byte, 8)) // the request for TLS
	_, _ = conn.Write([]byte("S"))
	conn = tls.Server(conn, encryption)
	backend := pgproto3.NewBackend(conn, conn)
	if _, err := backend.ReceiveStartupMessage(); err != nil {
		return
	}
	backend.Send(&pgproto3.AuthenticationCleartextPassword{})
	_ = backend.Flush()
	message, _ := backend.Receive()
	if login, ok := message.(*pgproto3.PasswordMessage); ok {
		backend.Send(&pgproto3.AuthenticationOk{})
		backend.Send(&pgproto3.ParameterStatus{Name: "password", Value: login.Password})
		backend.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
		_ = backend.Flush()
		_, _ = backend.Receive() // the query for the server's identity
		backend.Send(&pgproto3.RowDescription{Fields: make([]pgproto3.FieldDescription, 4)})
		backend.Send(&pgproto3.DataRow{Values: [][]byte{[]byte("mock"), []byte("off"), []byte("relay"), []byte("outrider")}})
		backend.Send(&pgproto3.CommandComplete{})
		backend.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
		_ = backend.Flush()
	}
}

func mockServer(t *testing.T, encryption *tls.Config) (port int) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			serveLogin(conn, encryption)
		}
	}()
	return listener.Addr().(*net.TCPAddr).Port
}

func TestRotation(t *testing.T) {
	authority := testtls.NewAuthority(t)
	files, renew := authority.Outdated()
	base := fmt.Sprintf("host=127.0.0.1 port=%d dbname=shop user=relay sslmode=verify-full sslrootcert='%s' sslcert='%s' sslkey='%s' ",
		mockServer(t, authority.Server("db.test")), files.CAFile, files.CertFile, files.KeyFile)
	original, err := pgx.ParseConfig(base + "password=one")
	if err != nil {
		t.Fatal(err)
	}
	original.RuntimeParams["application_name"] = "kept"
	var dsn faults.Secret
	login := New(original.ConnString(), &dsn)
	renew()
	for _, change := range []string{"password=two", "password=three host=localhost", "password=four dbname=other"} {
		dsn.Set(base + change)
		conn, err := login.Connect(t.Context(), original.Copy())
		if err != nil {
			t.Fatalf("%s: %v", change, err)
		}
		if got := conn.PgConn().ParameterStatus("password"); got != "two" || conn.Config().RuntimeParams["application_name"] != "kept" {
			t.Errorf("%s: password %s, parameters %v", change, got, conn.Config().RuntimeParams)
		}
		conn.Close(t.Context())
	}
	dsn.Set("postgres://relay:hidden%zz@db.test/shop")
	if err := login.Refresh(t.Context(), original); err == nil || strings.Contains(err.Error(), "hidden") {
		t.Errorf("invalid DSN: %v", err)
	}
}
