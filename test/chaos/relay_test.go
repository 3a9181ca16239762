//go:build linux

package chaos_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/timing/idle"
	"github.com/outrider-dev/outrider/kafkasink"
	"github.com/outrider-dev/outrider/mystore"
	"github.com/outrider-dev/outrider/natssink"
	"github.com/outrider-dev/outrider/pgstore"
	"github.com/outrider-dev/outrider/rabbitsink"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/rowstore"
	"github.com/outrider-dev/outrider/sink"
	"github.com/outrider-dev/outrider/sqlitestore"
)

// envRelay holds the relaySpec of a process that is to be a relay.
const envRelay = "OUTRIDER_CHAOS_RELAY"

// destination is the name of the one that all tests have.
const destination = "broker"

// relaySpec is all that a relay process is told.
type relaySpec struct {
	Name   string
	Gauges string // file

	Postgres string // DSN
	SQLite   string // file, instead
	MySQL    string // DSN, instead
	Stream   bool   // MySQL has the stream layout

	Table *rowstore.Table // that a team has made, in one of them

	Kafka string // host:port, or several with commas
	NATS  string // URL, instead
	Topic string // or subject

	RabbitMQ []string // URLs of a cluster's nodes, instead

	SecondNATS string // URL of a second destination

	TTL, Grace time.Duration

	MaxStarts int // 0: as by default

	IdlePoll time.Duration // unless it is 0, the other polls slow down too

	Poisoned, Exit bool // a message ends the process: poisonedSink
	SlowDisk       bool // see slowDisk
	LogStored      bool // logs each error that is stored with an event

	Settings *settings // drawn at random: instead of sink, limits and the one destination
}

// aimed is MaxStarts of relays that are killed at the very moments at which
// something is in hand. Who comes next begins with the event that was alone in
// hand then, so that three such kills in a row hit the same one now and then, and
// it would be taken, by design, for what kills them. TestPoison is of that.
const aimed = 1000

// What a relay may have in hand, small so that there are many batches.
const (
	maxRecords         = 100
	maxRecordsInFlight = 500
)

func (s relaySpec) openStore(ctx context.Context, log *slog.Logger) (nativeStore, error) {
	if s.Table != nil && s.MySQL != "" {
		return mystore.OpenTable(ctx, mystore.Config{DSN: s.MySQL, IdlePoll: s.IdlePoll, Logger: log}, *s.Table)
	}
	if s.Table != nil {
		return pgstore.OpenTable(ctx, pgstore.Config{DSN: s.Postgres, IdlePoll: s.IdlePoll, Logger: log}, *s.Table)
	}
	if s.SQLite != "" {
		return sqlitestore.OpenStream(ctx, sqlitestore.Config{Path: s.SQLite, IdlePoll: s.IdlePoll, Logger: log})
	}
	if s.Stream {
		return mystore.OpenStream(ctx, mystore.Config{DSN: s.MySQL, IdlePoll: s.IdlePoll, Logger: log})
	}
	if s.MySQL != "" {
		return mystore.Open(ctx, mystore.Config{DSN: s.MySQL, IdlePoll: s.IdlePoll, Logger: log})
	}
	return pgstore.Open(ctx, pgstore.Config{DSN: s.Postgres, IdlePoll: s.IdlePoll, Logger: log})
}

func (s relaySpec) openSink() (sink.Sink, error) {
	if s.NATS != "" {
		return natssink.New(natssink.Config{URLs: []string{s.NATS}})
	}
	if s.RabbitMQ != nil {
		return rabbitsink.New(rabbitsink.Config{URLs: s.RabbitMQ, ConfirmTimeout: 3 * time.Second})
	}
	return kafkasink.New(kafkasink.Config{Brokers: strings.Split(s.Kafka, ",")})
}

// runRelay is a relay process. It ends softly with its standard input, so it
// does not outlive the test, and hard as it is told to.
func runRelay(spec relaySpec) error {
	signal.Ignore(os.Interrupt) // of the terminal: the test ends the process
	log := slog.New(slog.NewTextHandler(os.Stderr, nil)).With("relay", spec.Name)
	g, err := mapGauges(spec.Gauges)
	if err != nil {
		return err
	}
	p := newProbe(g)
	if spec.LogStored {
		p.stored = log
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	go func() {
		defer stop()
		if err := p.obey(os.Stdin); err != nil {
			log.Error("orders", "error", err)
		}
	}()

	if spec.IdlePoll > 0 {
		ctx = idle.With(ctx, idle.NewSilence(idle.MaxInterval))
	}
	st, err := spec.openStore(ctx, log)
	if err != nil {
		return err
	}
	defer st.Close() // the process ends
	if s := spec.Settings; s != nil {
		return s.run(ctx, spec.Name, probedStore{st, p}, spec.TTL, spec.Grace, log)
	}
	sk, err := spec.openSink()
	if err != nil {
		return err
	}
	defer sk.Close(context.WithoutCancel(ctx)) // the same
	if spec.Poisoned {
		sk = poisonedSink{sk, spec.Exit, g}
	}
	destinations := []relay.Destination{spec.destination(probedSink{sk, p, destination})}
	if spec.SecondNATS != "" {
		second, err := relaySpec{NATS: spec.SecondNATS}.openSink()
		if err != nil {
			return err
		}
		defer second.Close(context.WithoutCancel(ctx)) // the process ends
		destinations = append(destinations, spec.destination(probedSink{second, p, "second"}))
	}
	r, err := relay.New(relay.Config{
		Name: spec.Name, Store: probedStore{st, p}, Logger: log,
		LeaseTTL: spec.TTL, Grace: spec.Grace, MaxStarts: spec.MaxStarts, SettleTimeout: patience / 2,
		MaxRecords: maxRecords, MaxRecordsInFlight: maxRecordsInFlight,
		Destinations: destinations,
	})
	if err != nil {
		return err
	}
	return r.Run(ctx)
}

func (s relaySpec) destination(sk probedSink) relay.Destination {
	return relay.Destination{
		Name: sk.destination, Sink: sk,
		To:      func(*outrider.Record) (string, error) { return s.Topic, nil },
		Retry:   relay.Retry{Base: 100 * time.Millisecond, Cap: time.Second},
		Breaker: relay.Breaker{Base: 100 * time.Millisecond, Cap: time.Second},
	}
}

// obey reads orders, a line each: the number of a signal, the point at which it
// is to be sent, and at which time there.
func (p *probe) obey(in io.Reader) error {
	lines := bufio.NewScanner(in)
	for lines.Scan() {
		var sig, n int
		var at point
		if _, err := fmt.Sscan(lines.Text(), &sig, &at, &n); err != nil {
			return err
		}
		p.arm(syscall.Signal(sig), at, n)
	}
	return lines.Err()
}
