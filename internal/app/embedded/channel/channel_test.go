package channel

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A parent whose event loop is blocked reads nothing.
func TestBlockedParentDelaysNeitherTimeoutsNorTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		parent, out := io.Pipe()
		c := New(out)
		for i, want := range []bool{true, false} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			deadline, _ := ctx.Deadline()
			_, late, err := c.call(ctx, request{kind: "task", object: fmt.Appendf(nil, `{"n":%d}`, i), payload: []byte("a\nb"), startBy: deadline})
			written := late != nil
			if cancel(); written != want || !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("call %d: written is %t, with %v", i, written, err)
			}
		}
		if _, err := c.Write([]byte("info still running\n")); err != nil {
			t.Error(err)
		}
		go func() { <-c.Finish(); out.Close() }()
		got, err := io.ReadAll(parent)
		if want := `task {"call":1,"size":3,"deadline":946684860000,"n":0}` + "\na\nb" + `abandon {"call":1}` + "\ninfo still running\n"; string(got) != want || err != nil {
			t.Errorf("got %q and %v, want %q", got, err, want)
		}
	})
}

func TestQueuedTextIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		parent, out := io.Pipe()
		c, accepted := New(out), make(chan int, 100)
		go func() {
			for range cap(accepted) {
				n, _ := c.Write([]byte(strings.Repeat("x", batchBytes))) // it has no errors
				accepted <- n
			}
		}()
		if synctest.Wait(); len(accepted) != maxQueuedText/batchBytes+1 {
			t.Errorf("%d writes were accepted", len(accepted))
		}
		c.Close()
		if synctest.Wait(); len(accepted) != cap(accepted) {
			t.Errorf("only %d writes have returned after the parent's death", len(accepted))
		}
		parent.Close()
		<-c.Finish()
	})
}
