package main

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// processTime reads the CPU clock of a process. Unlike /proc/PID/stat, it has nanosecond resolution,
// which an idle process needs. Unlike /proc/PID/task, it includes the threads that have exited.
func processTime(pid int) (time.Duration, error) {
	const scheduledTime = 2 // the encoding is that of clock_getcpuclockid(3)
	var used unix.Timespec
	if err := unix.ClockGettime(^int32(pid)<<3|scheduledTime, &used); err != nil {
		return 0, fmt.Errorf("read the CPU clock of process %d: %w", pid, err)
	}
	return time.Duration(used.Nano()), nil
}
