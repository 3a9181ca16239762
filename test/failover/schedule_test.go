//go:build linux

package failover

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/outrider-dev/outrider/internal/testkit/faults"
)

type fault struct {
	name     string
	cause    func(*schedule)
	idle     bool // the application writes only afterward
	twoHosts bool
}

var allFaults = []fault{
	{name: "flapping", cause: (*schedule).flappingAddress},
	{name: "idle-switchover", cause: (*schedule).plannedSwitchover, idle: true},
	{name: "busy-switchover", cause: (*schedule).plannedSwitchover},
	{name: "lost-tail", cause: (*schedule).lostTail},
	{name: "lagging-replica", cause: (*schedule).laggingReplica},
	{name: "hung-primary", cause: (*schedule).hungPrimary},
	{name: "hung-first-host", cause: (*schedule).hungPrimary, twoHosts: true},
}

var shortForm = []string{"mysql-stream-flapping", "mariadb-rows-lost-tail", "postgres-copies-hung-first-host"}

// Consecutive seeds go through all combinations of a source and a fault. The seed also decides everything else.
func TestSchedules(t *testing.T) {
	t.Parallel()
	type combination struct {
		source source
		fault  fault
	}
	var combinations []combination
	for _, f := range allFaults {
		for _, s := range sources {
			if !f.twoHosts || s.Engine == postgres {
				combinations = append(combinations, combination{s, f})
			}
		}
	}
	count, requested := len(combinations), os.Getenv("OUTRIDER_FAILOVER_SCHEDULES")
	if requested != "" {
		var err error
		count, err = strconv.Atoi(requested)
		check(t, err)
	}
	for seed := range count {
		c := combinations[seed%len(combinations)]
		if name := c.source.name() + "-" + c.fault.name; requested != "" || slices.Contains(shortForm, name) {
			t.Run(fmt.Sprintf("%03d-%s", seed, name), func(t *testing.T) {
				t.Parallel()
				slowPolls := seed%5 == 4 || c.fault.idle && seed < len(combinations)
				runSchedule(t, uint64(seed), c.source, c.fault, slowPolls)
			})
		}
	}
}

type schedule struct {
	*deployment
	random *rand.Rand
}

func runSchedule(t *testing.T, seed uint64, src source, f fault, slowPolls bool) {
	t.Helper()
	s := &schedule{random: rand.New(rand.NewPCG(seed, 0))}
	s.deployment = deploy(t, settings{source: src, seed: seed, twoHosts: f.twoHosts, relayCount: 1 + s.random.IntN(2), Retention: s.oneIn(3), SlowPolls: slowPolls})
	if f.idle && slowPolls {
		for range 12 { // the intervals grow meanwhile
			s.linger()
		}
	}
	if f.idle {
		await(t, s.checkStatus)
		f.cause(s)
	}
	stopLoad := s.app.startLoad(func() int { return len(s.receiver.arrivals("first")) })
	s.linger()
	if !f.idle {
		f.cause(s)
	}
	s.linger()
	s.awaitDelivery(s.app.write(s.app.primary.Load(), 1))
	s.linger()
	stopLoad()
	s.verify()
}

func (s *schedule) oneIn(n int) bool { return s.random.IntN(n) == 0 }

// linger lets the present situation last for about a second. No check depends on that time.
func (s *schedule) linger() { time.Sleep(time.Duration(500+s.random.IntN(1000)) * time.Millisecond) }

// withRestarts stops some relays before a change. Each starts again either at once or after the change.
func (s *schedule) withRestarts(change func()) {
	var stopped []*relay
	for _, r := range s.relays {
		if !s.oneIn(3) {
			continue
		}
		signal := []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL}[s.random.IntN(2)]
		s.step("%s is %v", r.name, signal)
		r.stop(signal)
		if s.oneIn(2) {
			stopped = append(stopped, r)
			continue
		}
		s.step("start %s", r.name)
		r.start()
	}
	change()
	for _, r := range stopped {
		s.step("start %s", r.name)
		r.start()
	}
}

func (s *schedule) maybeRejoin() {
	if p, ok := s.pair.(*mysqlPair); ok && s.oneIn(2) {
		s.step("replicate from B to A")
		p.rejoin()
	}
}

// scatter sends each new connection to either server.
func (s *schedule) scatter() {
	s.step("lead the address to either server")
	random := rand.New(rand.NewPCG(s.random.Uint64(), 0))
	s.address.Route(func() string { return []*server{s.a, s.b}[random.IntN(2)].address })
}

// churn breaks some connections, so that the relays open new ones beside the others.
func (s *schedule) churn() {
	for range 3 {
		s.step("break a connection")
		s.address.LoseAnswer(func([]byte) bool { return true })
		s.linger()
	}
	s.address.LoseAnswer(nil)
}

func (s *schedule) plannedSwitchover() {
	s.withRestarts(func() {
		s.switchOver()
		s.moveAddress(s.b)
		s.maybeRejoin()
	})
}

func (s *schedule) flappingAddress() {
	s.withRestarts(func() {
		s.switchOver()
		s.scatter()
		s.maybeRejoin()
	})
	s.churn()
	s.moveAddress(s.b)
}

func (s *schedule) lostTail() {
	s.detachReplica()
	s.awaitDelivery(s.app.write(s.a, 40)) // a promoted PostgreSQL server skips up to 32 values of a sequence
	s.crash()
	s.withRestarts(func() {
		s.promote()
		s.app.write(s.b, s.random.IntN(100)) // the row IDs may pass those of A before a relay connects
		s.failOver()
	})
}

// The connections to the replica remain open afterward.
func (s *schedule) laggingReplica() {
	s.detachReplica()
	s.withRestarts(s.scatter)
	if s.oneIn(2) {
		s.step("break all connections")
		s.address.Cut()
	}
	s.churn()
	s.moveAddress(s.a)
	if s.oneIn(2) {
		s.step("start replication")
		s.pair.startReplication()
	}
}

func (s *schedule) hungPrimary() {
	s.step("A stops answering")
	s.address.MoveTo(faults.Unresponsive)
	s.address.Hang()
	s.withRestarts(func() {
		s.switchOver()
		if !s.twoHosts {
			s.moveAddress(s.b)
		}
	})
	start := time.Now()
	var statusTime time.Duration
	status := make(chan error, 1)
	go func() {
		err := s.query(nil, "status")
		statusTime = time.Since(start)
		status <- err
	}()
	s.awaitDelivery(s.app.write(s.b, keysPerWriter))
	pause := time.Since(start)
	check(s.t, <-status)
	s.t.Logf("with lease_ttl %v, status took %.1fs, and delivery resumed within %.1fs of the promotion", s.LeaseTTL, statusTime.Seconds(), pause.Seconds())
}
