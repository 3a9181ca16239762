package secret_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider/secret"
)

func TestFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "password")
		source := secret.File(path)
		if _, err := secret.Resolve(t.Context(), source, "fixed"); !errors.Is(err, secret.ErrUnavailable) || !errors.Is(err, os.ErrNotExist) {
			t.Fatalf("missing file: %v", err)
		}
		for _, step := range []struct{ content, want string }{{"one\r\n", "one"}, {"", "one"}, {" two \n", " two "}} {
			if err := os.WriteFile(path, []byte(step.content), 0o600); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			if got, err := source.Current(t.Context()); got != step.want || err != nil {
				t.Errorf("content %q: got %q, %v", step.content, got, err)
			}
		}
	})
}

func TestEmptyValueIsUnavailable(t *testing.T) {
	empty := secret.Func(func(context.Context) (string, error) { return "", nil })
	if _, err := secret.Resolve(t.Context(), empty, "fixed"); !errors.Is(err, secret.ErrUnavailable) {
		t.Error(err)
	}
}
