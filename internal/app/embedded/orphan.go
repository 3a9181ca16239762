package embedded

import (
	"context"
	"io"
	"os"
	"time"

	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
)

const parentPoll = 250 * time.Millisecond

// parentID is the process that has started this one.
var parentID = os.Getppid()

// orphaned is always false on Windows, which has no fork.
func orphaned() bool { return os.Getppid() != parentID }

// UntilOrphaned returns a reader that also ends when the parent does, or ctx. The input itself stays
// open if the parent has forked.
func UntilOrphaned(ctx context.Context, in io.Reader) io.Reader {
	r, w := io.Pipe()
	go func() {
		_, err := io.Copy(w, in)
		w.CloseWithError(err)
	}()
	go func() {
		defer w.CloseWithError(io.EOF)
		for ctxtime.Sleep(ctx, parentPoll) {
			if orphaned() {
				return
			}
		}
	}()
	return r
}
