//go:build linux

package debezium

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"
)

// clockTick is the unit of the times in /proc.
const clockTick = 10 * time.Millisecond

// cpuTimes is CPU time by role in the pipeline.
type cpuTimes map[string]time.Duration

// cpuMeter adds up the CPU time of a contender's processes over several intervals.
type cpuMeter struct {
	total  cpuTimes
	events int
}

// measure runs an interval that delivers the given number of events.
func (m *cpuMeter) measure(c *contender, events int, interval func()) {
	roles := c.roles()
	before, machineBefore := processTimes(roles), machineTimes(c)
	interval()
	after, machineAfter := processTimes(roles), machineTimes(c)
	if m.events += events; m.total == nil {
		m.total = cpuTimes{}
	}
	for name := range machineAfter {
		m.total[name] += machineAfter[name] - machineBefore[name]
	}
	for pid, used := range after {
		m.total[roles[pid]] += used - before[pid]
		m.total[roleOther] -= used - before[pid]
	}
}

func (m *cpuMeter) String() string {
	var parts []string
	for _, role := range slices.Sorted(maps.Keys(m.total)) {
		parts = append(parts, fmt.Sprintf("%s %.1f", role, m.total[role].Seconds()*1e6/float64(m.events)))
	}
	return strings.Join(parts, ", ")
}

// roleOther is the rest of the machine, which includes the broker.
const roleOther = "other"

// roles lists the processes of a contender by process ID.
func (c *contender) roles() map[int]string {
	roles := map[int]string{c.sender.Process.Pid: "sender", os.Getpid(): "consumer"}
	rows, err := c.Query(`select pid, case when backend_type = 'walsender' then 'WAL sender'
		when application_name = 'outrider-capture' then 'COPY' when backend_type = 'client backend' then 'queries'
		else 'server background' end from pg_stat_activity`)
	check(c.t, err)
	for rows.Next() {
		var pid int
		var role string
		check(c.t, rows.Scan(&pid, &role))
		roles[pid] = role
	}
	check(c.t, rows.Err())
	return roles
}

// processTimes omits processes that have ended.
func processTimes(roles map[int]string) map[int]time.Duration {
	times := map[int]time.Duration{}
	for pid := range roles {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			continue
		}
		_, afterName, _ := strings.Cut(string(stat), ") ")
		var user, system int64
		if _, err := fmt.Sscan(strings.Join(strings.Fields(afterName)[11:13], " "), &user, &system); err == nil {
			times[pid] = time.Duration(user+system) * clockTick
		}
	}
	return times
}

// machineTimes returns the busy and idle time of all cores.
func machineTimes(c *contender) cpuTimes {
	stat, err := os.ReadFile("/proc/stat")
	check(c.t, err)
	var user, nice, system, idle, ioWait, irq, softIRQ int64
	_, err = fmt.Sscanf(string(stat), "cpu %d %d %d %d %d %d %d", &user, &nice, &system, &idle, &ioWait, &irq, &softIRQ)
	check(c.t, err)
	return cpuTimes{roleOther: time.Duration(user+nice+system+irq+softIRQ) * clockTick, "idle": time.Duration(idle+ioWait) * clockTick}
}
