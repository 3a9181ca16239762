package embedded

import (
	"bufio"
	"cmp"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/outrider-dev/outrider/internal/app/embedded/channel"
	"github.com/outrider-dev/outrider/internal/taskkit/taskcall"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// shop is an application's database, and what the handlers of all its instances have done.
type shop struct {
	t   *testing.T
	dsn string
	db  *sql.DB

	mu      sync.Mutex
	effects []string
}

var shopDatabases = map[string]func(testing.TB) string{"postgres": testdb.Postgres, "mysql": testdb.MySQL, "mariadb": testdb.MariaDB}

func newShop(t *testing.T, dialect string) *shop {
	t.Helper()
	dsn := shopDatabases[dialect](t)
	driver, address := "pgx", dsn
	if dialect != "postgres" {
		driver, address = "mysql", testdb.MySQLDriverDSN(t, dsn)
	}
	db, err := sql.Open(driver, address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return &shop{t: t, dsn: dsn, db: db}
}

func (s *shop) exec(statement string) {
	s.t.Helper()
	if _, err := s.db.ExecContext(s.t.Context(), statement); err != nil {
		s.t.Fatal(err)
	}
}

// publish commits events, each given as KEY/TYPE.
func (s *shop) publish(events ...string) {
	s.t.Helper()
	for _, e := range events {
		key, eventType, _ := strings.Cut(e, "/")
		s.exec(fmt.Sprintf(`insert into outbox_events (aggregate_type, aggregate_id, event_type, payload) values ('order', '%s', '%s', '{}')`, key, eventType))
	}
}

// accept records an event as LISTENER:KEY/TYPE.
func (s *shop) accept(c parentCall) taskcall.Outcome {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.effects = append(s.effects, c.Listener+":"+c.AggregateID+"/"+c.Type)
	return taskcall.Outcome{Kind: taskcall.Done}
}

// awaitEffects waits until the effects that have a prefix are exactly want, without that prefix.
func (s *shop) awaitEffects(prefix string, want ...string) {
	s.t.Helper()
	testkit.Eventually(s.t, func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		var got []string
		for _, effect := range s.effects {
			if rest, ok := strings.CutPrefix(effect, prefix); ok {
				got = append(got, rest)
			}
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("%s has %v, want %v", prefix, got, want)
		}
		return nil
	})
}

// operate runs a command on the database, and returns its output whatever its exit status.
func (s *shop) operate(args ...string) string {
	output, _ := exec.CommandContext(s.t.Context(), testkit.Program(s.t), append(args, "--db", s.dsn)...).CombinedOutput()
	return string(output)
}

func (s *shop) awaitOutput(phrase string, args ...string) {
	s.t.Helper()
	testkit.Eventually(s.t, func() error {
		if output := s.operate(args...); !strings.Contains(output, phrase) {
			return fmt.Errorf("%v lacks %q:\n%s", args, phrase, output)
		}
		return nil
	})
}

// parentCall has the members of all kinds of calls.
type parentCall struct {
	kind               string
	Call               uint64
	Size, Attempt      int
	Listener, ID, Type string
	AggregateID        string `json:"aggregate_id"`
	Headers            map[string]string
}

// instance is a parent with a real child process. The embedded type collects the text that the child writes.
type instance struct {
	*parent
	encoder *json.Encoder
	sending sync.Mutex
	// handlesProbes passes probes to the function of the calls. By default, the instance answers them itself.
	handlesProbes atomic.Bool
}

// launch does not wait for the child. Its parent sends no reply to a call for which handle returns no outcome.
func (s *shop) launch(settings Settings, handle func(*instance, parentCall) taskcall.Outcome) *instance {
	s.t.Helper()
	cmd := exec.CommandContext(s.t.Context(), testkit.Program(s.t), "embedded")
	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	if err := errors.Join(inputErr, outputErr, cmd.Start()); err != nil {
		s.t.Fatal(err)
	}
	in := &instance{parent: &parent{t: s.t, input: input, ended: make(chan struct{})}, encoder: json.NewEncoder(input)}
	go func() {
		defer close(in.ended)
		in.read(bufio.NewReader(output), handle)
		in.ok = cmd.Wait() == nil
	}()
	s.t.Cleanup(func() {
		if <-in.ended; s.t.Failed() {
			s.t.Log(in.text())
		}
	})
	settings.Mode = cmp.Or(settings.Mode, modeRun)
	settings.DSN = s.dsn
	settings.Client = cmp.Or(settings.Client, "node")
	settings.CreateTables = true
	in.send(settings)
	return in
}

// start returns a ready instance whose listeners accept every event.
func (s *shop) start(listeners ...Listener) *instance {
	s.t.Helper()
	in := s.launch(Settings{Listeners: listeners}, func(_ *instance, c parentCall) taskcall.Outcome { return s.accept(c) })
	in.await("ready ")
	return in
}

// refuses checks that a child ends with an error that has all phrases.
func (s *shop) refuses(settings Settings, phrases ...string) (output string) {
	s.t.Helper()
	in := s.launch(settings, nil)
	in.awaitEnd(false)
	for _, phrase := range phrases {
		if !strings.Contains(in.text(), phrase) {
			s.t.Errorf("the error lacks %q", phrase)
		}
	}
	return in.text()
}

func (in *instance) read(output *bufio.Reader, handle func(*instance, parentCall) taskcall.Outcome) {
	for {
		line, err := output.ReadString('\n')
		if err != nil {
			return
		}
		in.record(line)
		kind, text, _ := strings.Cut(line, " ")
		c := parentCall{kind: kind}
		if !slices.Contains([]string{"task", "event", "probe", "cancel"}, kind) || json.Unmarshal([]byte(text), &c) != nil {
			continue
		}
		if _, err := io.CopyN(io.Discard, output, int64(c.Size)); err != nil {
			return
		}
		go func() {
			outcome := taskcall.Outcome{Kind: taskcall.Done}
			if kind != "probe" || in.handlesProbes.Load() {
				outcome = handle(in, c)
			}
			if outcome.Kind != "" {
				in.send(channel.Reply{Call: c.Call, Outcome: outcome})
			}
		}()
	}
}

func (in *instance) send(message any) {
	in.sending.Lock()
	defer in.sending.Unlock()
	_ = in.encoder.Encode(message) // the child's output shows why it has ended
}

func (in *instance) shutDown() {
	in.t.Helper()
	in.send(request{Stop: true})
	in.awaitEnd(true)
}

// die is what the child sees of its parent's death.
func (in *instance) die() taskcall.Outcome {
	_ = in.input.Close() // it can be closed already
	return taskcall.Outcome{}
}
