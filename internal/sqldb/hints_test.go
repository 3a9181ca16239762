package sqldb

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/outrider-dev/outrider"
)

func TestRefusedHintIsOmittedForAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &DB{Dialect: For(outrider.MySQL), Prefix: "outbox_", rewriter: new(Rewriter), hints: &indexHints{}}
		d.ObserveHints(t.Context(), errors.New("Error 1176 (42000): Key 'outbox_a_idx' doesn't exist in table 'a'"))
		for _, want := range []string{`a, b force index (primary)`, `a force index (outbox_a_idx), b force index (primary)`} {
			if got := d.Bind(`a force index ({a_idx}), b force index (primary)`); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
			time.Sleep(time.Minute)
		}
	})
}
