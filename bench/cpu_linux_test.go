package main

import (
	"os"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// MySQL ends the thread of a closed connection, whose time must stay in the server's total.
func TestCPUTimeIncludesExitedThreads(t *testing.T) {
	const work = 50 * time.Millisecond
	before, err := cpuTime(os.Getpid())
	if err != nil {
		t.Fatal(err)
	}
	thread := make(chan int)
	go func() {
		runtime.LockOSThread() // the thread exits with the goroutine
		var start, now unix.Timespec
		err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &start)
		for err == nil && time.Duration(now.Nano()-start.Nano()) < work {
			err = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &now)
		}
		thread <- unix.Gettid()
	}()
	// The runtime never ends the main thread.
	for id := <-thread; id != os.Getpid() && unix.Tgkill(os.Getpid(), id, 0) == nil; {
		runtime.Gosched()
	}
	if after, err := cpuTime(os.Getpid()); err != nil || after-before < work {
		t.Errorf("measured %v, want at least %v (error: %v)", after-before, work, err)
	}
}
