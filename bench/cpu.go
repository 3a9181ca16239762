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

// threadTime returns the CPU time of a process's threads, or zero if it has exited.
// The scheduler's statistics have nanosecond resolution, which an idle process needs.
func threadTime(pid int) (total time.Duration) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid)) // the pattern is valid
	for _, file := range files {
		var used time.Duration
		if data, err := os.ReadFile(file); err == nil {
			_, _ = fmt.Sscan(string(data), &used) // empty while the thread exits
		}
		total += used
	}
	return total
}

// cpuTime returns the CPU time of a process and of its running and exited children.
func cpuTime(pid int) (time.Duration, error) {
	stat, err := readProcStat(pid)
	if err != nil {
		return 0, err
	}
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return 0, err
	}
	total := stat.reaped + threadTime(pid)
	for _, entry := range entries {
		other, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		if child, err := readProcStat(other); err == nil && child.parent == pid {
			total += threadTime(other)
		}
	}
	return total, nil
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
	publisher, server := (publisherAfter - publisherBefore).Seconds(), (serverAfter - serverBefore).Seconds()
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
