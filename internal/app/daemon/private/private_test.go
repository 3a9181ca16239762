package private

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit"
)

func TestDirectoryMustBePrivate(t *testing.T) {
	parent := t.TempDir()
	t.Setenv("HOME", "")
	t.Setenv("XDG_CACHE_HOME", "")
	t.Setenv("TMPDIR", parent)
	if err := new(Console).Publish(); err != nil || len(readConsoles()) != 1 {
		t.Fatal("without a home directory, the file is not found:", err)
	}
	dir, moved := directoryIn(parent), filepath.Join(parent, "moved")
	for _, change := range []func() error{
		func() error { return os.Chmod(dir, 0o755) },
		func() error { return errors.Join(os.Chmod(dir, 0o700), os.Rename(dir, moved), os.Symlink(moved, dir)) },
	} {
		if err := change(); err != nil {
			t.Fatal(err)
		}
		if _, err := Directory(parent); err == nil || len(readConsoles()) > 0 {
			t.Error("accepted a directory that another user could read or replace")
		}
	}
}

func TestFileOfAnEndedProcess(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("TMPDIR", t.TempDir())
	endpoint, stop, err := NewServer(http.NotFoundHandler).Listen(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	stop()
	// Other programs have taken both addresses of the process.
	successor := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if token := r.Header.Get("Authorization"); token != "" {
			t.Errorf("another program received %q", token)
		}
	})
	public, secure := httptest.NewServer(successor), httptest.NewTLSServer(successor)
	defer public.Close()
	defer secure.Close()
	endpoint.Address = secure.Listener.Addr().String()
	ended, next := Console{Endpoint: endpoint, URL: public.URL, SignInToken: "token"}, Console{Endpoint: endpoint}
	if err := errors.Join(ended.Publish(), next.Publish()); err != nil {
		t.Fatal(err)
	}
	response, err := Transport{}.RoundTrip(httptest.NewRequestWithContext(t.Context(), http.MethodGet, public.URL, nil))
	if err != nil || response.Body.Close() != nil || len(Consoles(t.Context())) > 0 {
		t.Errorf("error %v, consoles %v", err, Consoles(t.Context()))
	}

	ctx, cancel := context.WithCancel(t.Context())
	var maintaining sync.WaitGroup
	maintaining.Go(func() { next.Maintain(ctx) })
	testkit.Until(t, "the next process has removed the file", func() bool { return len(readConsoles()) == 1 })
	cancel()
	if maintaining.Wait(); len(readConsoles()) > 0 {
		t.Error("a process that stops leaves its file")
	}
}
