package embedded

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/config/dburl"
	"github.com/outrider-dev/outrider/internal/app/daemon"
	"github.com/outrider-dev/outrider/internal/app/daemon/private"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/alldrivers"
	"github.com/outrider-dev/outrider/internal/app/drivers/grants"
	"github.com/outrider-dev/outrider/internal/app/embedded/channel"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/migrate"
	"github.com/outrider-dev/outrider/ops"
)

// child is one run.
type child struct {
	version string
	channel *channel.Channel
	out     *output
	input   *input
	login   login
	config  *config.Config // nil until it is valid
	log     *slog.Logger

	checkingWrite sync.Mutex // limits checkWrite to one connection
	settings      Settings
	tasksStopped  chan struct{}       // closed by stopTasks
	crashed       chan struct{}       // closed if the parent has died while a listener was running
	elsewhere     map[string][]string // see drivers.StartupMigration
	waitUntil     time.Time           // see awaitDatabase
	probeLimit    time.Duration       // see watchParent
	ready         sync.Once
}

// Run reads the settings from in, and delivers until in or ctx ends. It reports an error to the parent, and returns false.
func Run(ctx context.Context, in io.Reader, out io.Writer, version string) (ok bool) {
	return newChild(out, version).runAndReport(ctx, in)
}

func newChild(out io.Writer, version string) *child {
	parent := channel.New(out)
	return &child{version: version, channel: parent, out: &output{w: parent}, tasksStopped: make(chan struct{}), crashed: make(chan struct{}),
		waitUntil: time.Now().Add(databaseWait), probeLimit: probeLimit}
}

func (c *child) runAndReport(ctx context.Context, in io.Reader) (ok bool) {
	reading, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	c.input = readInput(reading, in, c.channel)
	defer c.finishOutput()
	err := c.run(ctx)
	if errors.Is(err, errStopped) {
		return true
	}
	if err != nil {
		c.out.send("failed", c.describeError(err))
	}
	return err == nil
}

// finishOutput waits until the parent has the last messages. A fork of a dead parent can keep the output
// open without reading it, so the wait is limited once the input has ended.
func (c *child) finishOutput() {
	const limit = 5 * time.Second
	written := c.channel.Finish()
	select {
	case <-written:
	case <-c.channel.Closed():
		select {
		case <-written:
		case <-time.After(limit):
		}
	}
}

// describeError returns an error with its fixes, and without secrets.
func (c *child) describeError(err error) string {
	text := err.Error()
	if c.settings.Client == "node" && errors.As(err, new(*pgconn.ConnectError)) && errors.As(err, new(*tls.CertificateVerificationError)) {
		err = outrider.WithHint(err, "as in pg, sslmode=require verifies the server; add sslrootcert=FILE to the URL for a private CA, or set sslmode=no-verify")
	}
	if added, ok := errors.AsType[*ops.AddedTypeError](err); ok {
		err = outrider.WithHint(err, c.settings.addedTypeAdvice(added))
	}
	if hint := outrider.Hint(err); hint != "" {
		text += "\nhint: " + hint
	}
	if c.config != nil {
		hints := c.out.hints
		if c.settings.Client != "" { // these clients install the command, and the launcher needs a running child
			hints.Command = ""
		}
		text = c.config.Redact(hints.Apply(text+c.describeMigrations(err)) + c.describeGrants(err))
	}
	return text
}

func (c *child) readSettings() error {
	line, err := c.input.first()
	if err != nil {
		return err
	}
	if err := decode(line, &c.settings); err != nil || !slices.Contains([]string{modeRun, modeWait, modePrint, modeTest}, c.settings.Mode) {
		return errors.Join(fmt.Errorf("outrider %s cannot read the settings; use the binary of the client's version", c.version), err)
	}
	if c.settings.Client == "node" {
		c.settings.DSN = dburl.VerifyAsNode(c.settings.DSN)
	}
	return nil
}

func (c *child) run(ctx context.Context) (err error) {
	if err := c.readSettings(); err != nil {
		return err
	}
	s := c.settings
	files := &certificateFiles{parent: s.Directory, onlyNames: s.Mode == modePrint}
	defer func() { err = errors.Join(err, files.remove()) }()
	c.login.files = files
	text, err := c.loadConfig(func(text string) { c.out.send("info", text) }) //nolint:contextcheck // it only looks up the name of a port
	if errors.Is(err, errNothingToRun) && s.Mode != modePrint {
		if s.Mode != modeWait { // the parent would take its ready for the end of a start
			c.idle()
		}
		return nil
	} else if err != nil {
		return err
	}
	c.log = c.out.logger(c.config.Log.Level, c.config.Redact)
	if _, err := c.awaitDatabase(ctx); err != nil || s.Mode == modeWait {
		return err
	}
	if c.login.probeSearchPath(ctx, s); c.login.omitSearchPath {
		if text, err = c.loadConfig(func(string) {}); err != nil { //nolint:contextcheck // as above
			return err
		}
	}
	if s.Mode == modePrint {
		for _, name := range slices.Compact(slices.Sorted(slices.Values(files.names))) {
			text = "# Export " + name + " from the application's key store.\n" + text
		}
		c.out.send("config", text)
		return nil
	}
	return c.serve(ctx, s, text)
}

// loadConfig sets c.config, and returns it as a file. It does not connect.
func (c *child) loadConfig(notice func(string)) (text string, err error) {
	draft, err := configure(c.settings, c.login.files, &c.login, notice)
	if err != nil {
		return "", err
	}
	text = draft.YAML()
	if c.config, err = alldrivers.Link(draft.Parse()); err == nil {
		c.connectWorkers()
		c.connectListeners()
	}
	return text, err
}

// serve runs the daemon. text is the configuration as a file.
func (c *child) serve(ctx context.Context, s Settings, text string) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	if s.Mode == modeRun {
		c.adaptMessages(s)
	}
	c.warnOfOtherBrokers()
	c.warnOfSmallPool()
	var running atomic.Pointer[daemon.Supervisor] // nil until the sources are open
	commands := private.NewServer(func() http.Handler {
		if supervisor := running.Load(); supervisor != nil {
			return supervisor.Current().PrivateAdmin()
		}
		return nil
	})
	defer c.openLauncher(ctx, s, commands)()
	awaits := make(chan request, 1)
	go func() { defer stop(); c.readRequests(ctx, awaits, running.Load) }()
	events := &recorder{out: c.out, log: c.log}
	var supervisor *daemon.Supervisor
	err := c.repeatAfterOutage(ctx, func() (err error) {
		supervisor, err = c.start(ctx, text, events, commands)
		return err
	})
	if errors.Is(err, migrate.ErrMissing) && !s.CreateTables { // its hint would advise creating the tables
		err = cmp.Or(c.checkOtherSchemas(ctx), err)
	}
	if err != nil && !errors.Is(err, errStopped) && c.config.InboxOnly() {
		c.skipCleanup(err, ctx.Done())
		return nil
	} else if err != nil {
		return err
	}
	running.Store(supervisor)
	go func() {
		if !c.awaitReady(ctx, supervisor) {
			return
		}
		if s.signalsCommits() {
			c.out.send("signals", "")
		}
		c.reportReady(c.stopLimit())
		c.watchParent(ctx)
		(&awaiter{child: c, daemon: supervisor, events: events, scopes: map[*drivers.Service]string{}, earlier: map[rowKey]bool{}}).serve(ctx, awaits)
	}()
	return c.runUntilCrash(ctx, supervisor)
}

// runUntilCrash runs the daemon. If the parent dies while a listener is running, it lets the workers record
// their tasks, and then returns without stopping the relays; see channel.Listener.
func (c *child) runUntilCrash(ctx context.Context, supervisor *daemon.Supervisor) error {
	ended := make(chan error, 1)
	go func() { ended <- supervisor.Run(ctx) }()
	select {
	case err := <-ended:
		return err
	case <-c.crashed:
		<-supervisor.Current().WorkersEnded()
		return errors.New("the application has ended while a listener was running")
	}
}

// reportReady lets the parent continue its start. stopLimit is the time that a graceful stop can take.
func (c *child) reportReady(stopLimit time.Duration) {
	c.ready.Do(func() { c.out.send("ready", fmt.Sprint(stopLimit.Milliseconds())) })
}

// start checks the connection, prepares the tables and opens the daemon.
func (c *child) start(ctx context.Context, text string, events *recorder, commands *private.Server) (*daemon.Supervisor, error) {
	s := c.settings
	if err := c.checkConnection(ctx, s); err != nil {
		return nil, err
	}

	if err := c.checkDestinations(ctx); err != nil {
		return nil, err
	}

	options := daemon.Options{Config: c.config, Logger: c.log, Stdout: writerFunc(func(line string) { c.out.send("info", line) }), Version: c.version}
	options.StopWorkers = c.tasksStopped
	options.Parent = c.channel
	options.AwaitAddresses = true
	options.InterruptHandlers = func() bool { return c.interrupt(ctx) }
	if s.Mode == modeTest {
		options.Stdout = writerFunc(events.record)
	}
	prepare := c.checkTables
	if s.CreateTables {
		prepare = c.createTables
	}
	if err := prepare(ctx); err != nil {
		return nil, c.adviseMigration(ctx, err, text)
	}
	if s.Mode == modeTest {
		continueRowIDs(ctx, c.config.Sources[0])
	}
	if !c.config.InboxOnly() && !slices.ContainsFunc(c.config.Sources, func(s config.Source) bool { return s.Table == nil && len(c.config.DestinationsOf(s.Name)) > 0 }) {
		hint := "if the application has any, add a listener, or set " + s.advice("outrider.destinations.NAME.to", s.option("to"))
		if first := c.config.Sources[0]; drivers.TableSet(first) == migrate.Rows {
			hint = "that call does not write the adopted table " + first.Table.Name
		}
		c.log.Info("no destination delivers "+s.advice("the events of Outbox.publish", "the enqueued events"), "hint", hint)
	}
	if s.Launcher != nil {
		options.AuthenticatePrivate = commands.Authenticate
	}
	supervisor, err := daemon.NewSupervisor(ctx, options, nil)
	if err != nil {
		return nil, c.adviseMigration(ctx, err, text)
	}
	return supervisor, nil
}

// awaitReady reports false if ctx ends first. The parent adds the reasons to its error if it gives up.
func (c *child) awaitReady(ctx context.Context, supervisor *daemon.Supervisor) bool {
	const reportAfter = 400 // polls
	for polls := 1; ; polls++ {
		state := supervisor.Current().Ready()
		if state.Ready || !ctxtime.Sleep(ctx, 5*time.Millisecond) {
			return state.Ready
		}
		for _, source := range state.Sources {
			if polls == reportAfter && !source.Ready {
				c.out.send("waiting", "for source "+source.Name+": "+strings.Join(source.Reasons, "; "))
			}
		}
	}
}

// readRequests returns when the parent stops the child.
func (c *child) readRequests(ctx context.Context, awaits chan<- request, supervisor func() *daemon.Supervisor) {
	for r := range c.input.requests {
		err := r.err
		switch {
		case err != nil:
		case r.Database != nil:
			err = c.login.renew(*r.Database)
		case r.Written != nil:
			go c.checkWrite(ctx, *r.Written)
		case r.Committed != "":
			c.wake(supervisor(), r.Committed)
		case r.StopTasks:
			c.stopTasks()
		default:
			awaits <- r
		}
		if err != nil {
			c.log.Error("cannot follow the application's request", "error", err)
		}
	}
}

// describeGrants returns the statements for the child's login if an error is about its privileges.
func (c *child) describeGrants(err error) string {
	dsn, invalid := url.Parse(*c.login.dsn.Load())
	if invalid != nil || !isDenied(err) || errors.Is(err, errCannotCreate) || errors.Is(err, errDestinationsUnprepared) {
		return ""
	}
	var statements []string
	for _, source := range c.config.Sources {
		if d, err := drivers.Deployment(c.config, source); err == nil {
			if d.Schema == "" {
				d.Schema = "public"
			}
			d.Features[grants.Ops] = true
			d.Users = map[grants.Role]string{grants.Relay: dsn.User.Username()}
			statements = append(statements, d.Statements(grants.Relay)...)
		}
	}
	return "\nGrant these privileges, or " + c.settings.otherLogin() + " a login that has them:\n" +
		strings.Join(statements, ";\n") + ";"
}
