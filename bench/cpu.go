package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// errRemoteServer reports that the CPU time of a database server cannot be read.
var errRemoteServer = errors.New("measuring the database's CPU time requires Linux and a server on this machine")

// clockTick is the unit of the times in /proc/PID/stat.
const clockTick = 10 * time.Millisecond

// procStat holds the fields of /proc/PID/stat that the benchmarks use.
type procStat struct {
	name   string
	parent int
	reaped time.Duration // CPU time of the children that have exited
}

func readProcStat(pid int) (procStat, error) {
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return procStat{}, err
	}
	// The name is in parentheses and can contain both spaces and parentheses.
	text := string(data)
	open, end := strings.IndexByte(text, '('), strings.LastIndexByte(text, ')')
	fields := strings.Fields(text[end+1:])
	if open < 0 || len(fields) < 15 {
		return procStat{}, fmt.Errorf("cannot parse the status of process %d: %q", pid, text)
	}
	parent, parentErr := strconv.Atoi(fields[1])
	user, userErr := strconv.Atoi(fields[13])
	system, systemErr := strconv.Atoi(fields[14])
	stat := procStat{name: text[open+1 : end], parent: parent, reaped: time.Duration(user+system) * clockTick}
	return stat, errors.Join(parentErr, userErr, systemErr)
}

// cpuTime returns the CPU time of a process and of its running and exited children.
func cpuTime(pid int) (time.Duration, error) {
	const maxScans = 1000
	for range maxScans {
		before, err := readProcStat(pid)
		if err != nil {
			return 0, err
		}
		running, err := runningTime(pid)
		if err != nil {
			return 0, err
		}
		after, err := readProcStat(pid)
		// A child that exited during the scan is in neither sum.
		if err != nil || after.reaped == before.reaped {
			return after.reaped + running, err
		}
	}
	return 0, fmt.Errorf("children of process %d exited during each of %d scans", pid, maxScans)
}

// runningTime returns the CPU time of a process and of its running children.
func runningTime(pid int) (time.Duration, error) {
	total, err := processTime(pid)
	if err != nil {
		return 0, err
	}
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return 0, err
	}
	for _, entry := range entries {
		other, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		if child, err := readProcStat(other); err == nil && child.parent == pid {
			used, _ := processTime(other) // zero if it has just exited
			total += used
		}
	}
	return total, nil
}

// countWakeUps returns how often the threads of a process have slept.
func countWakeUps(pid int) (total int) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid)) // the pattern is valid
	for _, file := range files {
		status, _ := os.ReadFile(file) // empty if the thread has just exited
		_, rest, _ := strings.Cut(string(status), "\nvoluntary_ctxt_switches:")
		var n int
		if _, err := fmt.Sscan(rest, &n); err == nil {
			total += n
		}
	}
	return total
}

// cpuMeter measures the CPU time of a publisher and of its database server.
type cpuMeter struct {
	publisher, server int // process IDs
}

// measure returns the CPU time that both used while run was running.
func (m cpuMeter) measure(run func() error) (sample, error) {
	publisherBefore, serverBefore, err := m.read()
	if err != nil {
		return nil, err
	}
	if err := run(); err != nil {
		return nil, err
	}
	publisherAfter, serverAfter, err := m.read()
	// The time of an exited child is rounded down to clockTick, so a very short run can appear negative.
	publisher, server := (publisherAfter - publisherBefore).Seconds(), max(0, serverAfter-serverBefore).Seconds()
	return sample{cpuSeconds: publisher, serverCPU: server, totalCPU: publisher + server}, err
}

func (m cpuMeter) read() (publisher, server time.Duration, err error) {
	if publisher, err = cpuTime(m.publisher); err == nil {
		server, err = cpuTime(m.server)
	}
	return publisher, server, err
}

// postgresProcess returns the process ID of the postmaster.
func postgresProcess(ctx context.Context, db *sql.DB) (int, error) {
	var backend int
	if err := db.QueryRowContext(ctx, `select pg_backend_pid()`).Scan(&backend); err != nil {
		return 0, err
	}
	stat, err := readProcStat(backend)
	if err != nil || stat.name != "postgres" {
		return 0, errRemoteServer
	}
	return stat.parent, nil
}

// mysqlProcess returns the process ID of the MySQL server.
func mysqlProcess(ctx context.Context, db *sql.DB) (int, error) {
	var file string
	if err := db.QueryRowContext(ctx, `select @@pid_file`).Scan(&file); err != nil {
		return 0, err
	}
	data, err := os.ReadFile(file)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", errRemoteServer, err)
	}
	return strconv.Atoi(strings.TrimSpace(string(data)))
}
