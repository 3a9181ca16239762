package sqlitestore

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/stream/logstore"
)

// lockFiles implements logstore.Presence. Each relay keeps a file next to the database locked. A
// free lock proves that its process has ended. A missing file proves nothing.
type lockFiles struct{ database string }

func (l lockFiles) path(relay int64) string {
	return fmt.Sprintf("%s-outrider-%x.lock", l.database, relay)
}

// work reports whether the file system enforces locks.
func (l lockFiles) work() bool {
	relay := rand.Int64()
	release, err := l.take(relay)
	if err != nil {
		return false
	}
	defer release()
	defer l.Forget(relay)
	return !l.Free(relay)
}

func (l lockFiles) Take(_ context.Context, relay int64) (logstore.Lock, error) {
	release, err := l.take(relay)
	if err != nil {
		return nil, err
	}
	return fileLock(release), nil
}

// fileLock implements logstore.Lock. Calling it releases the lock.
type fileLock func()

func (l fileLock) Release() { l() }

func (l lockFiles) take(relay int64) (release func(), err error) {
	const hint = "check that the relay can create lock files in the directory of the database"
	f, err := os.OpenFile(l.path(relay), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o660)
	if err != nil {
		return nil, outrider.WithHint(fmt.Errorf("sqlitestore: create a lock file: %w", err), hint)
	}
	release = func() { _ = f.Close() }
	if ok, err := flock(f, true); err != nil || !ok {
		l.Forget(relay)
		release()
		return nil, outrider.WithHint(fmt.Errorf("sqlitestore: lock %s: %w", f.Name(), errors.Join(err, errors.ErrUnsupported)), hint)
	}
	return release, nil
}

func (l lockFiles) Free(relay int64) bool {
	f, err := os.OpenFile(l.path(relay), os.O_RDWR, 0)
	if err != nil {
		return false
	}
	defer f.Close() //nolint:errcheck // nothing was written
	ok, err := flock(f, false)
	return ok && err == nil
}

func (l lockFiles) Forget(relay int64) { _ = os.Remove(l.path(relay)) }

// presence implements rowstore.Presence.
type presence struct{ lockFiles }

func (p presence) Take(relay int64) (release func(), err error) { return p.take(relay) }

// Gone also removes the file, because the row store records the result.
func (p presence) Gone(relay int64) bool {
	if !p.Free(relay) {
		return false
	}
	p.Forget(relay)
	return true
}
