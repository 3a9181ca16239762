package tlsfiles

import (
	"context"
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit/testtls"
	"github.com/outrider-dev/outrider/sink"
)

func TestWatcherReportsAFailedRotation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := testtls.NewAuthority(t)
		cert, key := a.Issue("old")
		var log strings.Builder
		w := NewWatcher(sink.TLS{CertFile: cert, KeyFile: key}, slog.New(slog.NewTextHandler(&log, nil)))
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go w.Run(ctx)
		expires := time.Now().Add(time.Hour)
		after := func(d time.Duration, invalid bool, lines int, text string) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			if s := w.State(); s.Invalid != invalid || !s.NotAfter.Equal(expires) || strings.Count(log.String(), "\n") != lines || !strings.Contains(log.String(), text) {
				t.Fatalf("got %+v, want invalid = %t until %v, and %d lines with %q:\n%s", s, invalid, expires, lines, text, &log)
			}
		}
		replace := func(from, to string) {
			if err := os.Rename(from, to); err != nil {
				t.Fatal(err)
			}
		}
		after(time.Minute, false, 0, "")
		newCert, newKey := a.Issue("new")
		replace(newCert, cert)
		after(55*time.Second, false, 0, "")
		after(20*time.Second, true, 1, "does not match")
		after(10*time.Minute, true, 1, "")
		replace(newKey, key)
		expires = expires.Add(time.Minute)
		after(10*time.Second, false, 2, "valid again")
		after(time.Hour, false, 3, "has expired")
	})
}
