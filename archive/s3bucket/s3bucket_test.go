package s3bucket

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/faults"
)

// The client treats this host name differently. The transport connects only to the mock.
func TestGoogleCloudStorage(t *testing.T) {
	t.Parallel()
	var parts atomic.Int64
	server := httptest.NewTLSServer(&faults.Bucket{Name: "archive", Policy: func(r *http.Request) string {
		if r.Host != "archive.storage.googleapis.com" || r.ContentLength < 0 || r.ContentLength > partBytes {
			return "InvalidRequest"
		}
		if r.URL.Query().Has("partNumber") {
			parts.Add(1)
		}
		return ""
	}})
	defer server.Close()
	transport := server.Client().Transport.(*http.Transport)
	transport.TLSClientConfig.ServerName = "example.com" // in the mock's certificate
	transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("tcp", server.Listener.Addr().String())
	}
	c := Config{Endpoint: "https://storage.googleapis.com", Region: "auto", Bucket: "archive", AccessKeyID: "id", SecretAccessKey: "secret"}
	b, err := newBucket(c, transport)
	if err != nil {
		t.Fatal(err)
	}
	if err := b.CheckWrite(t.Context(), "check"); err != nil {
		t.Fatal(err)
	}
	for _, size := range []int{1, partBytes, 2*partBytes + 1} {
		data := make([]byte, size)
		rand.Read(data)
		parts.Store(0)
		err := b.Write(t.Context(), "shop/data", func(w io.Writer) error {
			_, err := w.Write(data)
			if want := int64((size - 1) / partBytes); parts.Load() != want {
				t.Errorf("%d parts of %d bytes were sent before the end, want %d", parts.Load(), size, want)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		r, err := b.Open(t.Context(), "shop/data")
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(r); errors.Join(err, r.Close()) != nil || !bytes.Equal(got, data) {
			t.Errorf("read %d of %d bytes: %v", len(got), size, err)
		}
	}
}

// Existing archives are found only if the prefix gives the same keys as it did when they were written.
func TestPrefix(t *testing.T) {
	t.Parallel()
	for prefix, want := range map[string]string{"": "", "/": "", "a": "a/", "/a b/": "a b/", "a//b/../c": "a/c/"} {
		b, err := New(Config{Endpoint: "http://127.0.0.1", Region: "r", Bucket: "archive", Prefix: prefix, AccessKeyID: "id", SecretAccessKey: "secret"})
		if err != nil || b.prefix != want {
			t.Errorf("the prefix %q gives %+v, %v; want %q", prefix, b, err, want)
		}
	}
}
