package cli

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/creack/pty"

	"github.com/outrider-dev/outrider/internal/testkit"
)

// screen is a terminal with the program in it.
type screen struct {
	t   *testing.T
	tty *os.File

	mu   sync.Mutex
	seen strings.Builder // since the last key
}

// press sends a key and waits for what the board says then.
func (s *screen) press(key, said string) {
	s.t.Helper()
	s.mu.Lock()
	s.seen.Reset()
	s.mu.Unlock()
	if _, err := s.tty.WriteString(key); err != nil {
		s.t.Fatal(err)
	}
	s.wait(said)
}

func (s *screen) wait(said string) {
	s.t.Helper()
	testkit.Eventually(s.t, func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		if text := s.seen.String(); !strings.Contains(text, said) {
			return fmt.Errorf("the board never said %q:\n%s", said, text[max(0, len(text)-4000):])
		}
		return nil
	})
}

// Each key of the demonstration does what the board says it does, in a terminal.
func TestDemoKeys(t *testing.T) {
	testkit.Timed(t, "the demo")
	t.Parallel()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), self, "demo", "--rate", "50", "--assert")
	cmd.Env = append(os.Environ(), asProgram+"=1", "TERM=xterm")
	tty, err := pty.StartWithSize(cmd, &pty.Winsize{Rows: 50, Cols: 200})
	if err != nil {
		t.Fatal(err)
	}
	defer tty.Close()
	s := &screen{t: t, tty: tty}
	read := make(chan struct{})
	go func() {
		defer close(read)
		buf := make([]byte, 32<<10)
		for {
			n, err := tty.Read(buf)
			s.mu.Lock()
			s.seen.Write(buf[:n])
			s.mu.Unlock()
			if err != nil { // the program has ended
				return
			}
		}
	}()
	s.wait("running, pid ")
	s.press("k", "killed the relay")
	s.wait("restarting it")
	s.press("x", "running, pid ") // no key of ours
	s.press("b", "the receiver is stopped")
	s.wait("down")
	s.press("b", "the receiver is running again")
	s.press("p", "enqueueing a poison message")
	s.wait("is FAILED (oversize) and blocks customer-")
	s.wait("outrider skip ")
	s.press("s", "the receiver is slow")
	s.wait("slow")
	s.press("s", "the receiver is fast again")
	s.press("q", "the relay was killed once, the receiver stopped once")
	<-read
	if err := cmd.Wait(); err != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		t.Errorf("%v:\n%s", err, s.seen.String())
	}
}
