package embedded

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/ctxtime"
	"github.com/outrider-dev/outrider/internal/daemon"
	"github.com/outrider-dev/outrider/internal/drivers"
	"github.com/outrider-dev/outrider/internal/drivers/grants"
	"github.com/outrider-dev/outrider/migrate"
)

// maxMessage limits a line of the parent, which can contain the JVM's trusted certificates twice.
const maxMessage = 8 << 20

// child is one run.
type child struct {
	version string
	out     *output
	in      *bufio.Scanner
	login   login
	config  *config.Config // nil until it is valid
	log     *slog.Logger

	checkingWrite sync.Mutex // limits checkWrite to one connection
	settings      Settings
	tasksStopped  chan struct{} // closed by stopTasks
}

// Run reads the settings from in, and delivers until in or ctx ends. It reports an error to the parent, and returns false.
func Run(ctx context.Context, in io.Reader, out io.Writer, version string) (ok bool) {
	c := &child{version: version, out: &output{w: out}, in: bufio.NewScanner(in), tasksStopped: make(chan struct{})}
	c.in.Buffer(nil, maxMessage)
	err := c.run(ctx)
	if err != nil {
		c.out.send("failed", c.describeError(err))
	}
	return err == nil
}

// describeError returns an error with its fixes, and without secrets.
func (c *child) describeError(err error) string {
	text := err.Error()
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

func (c *child) run(ctx context.Context) (err error) {
	var s Settings
	if read := c.in.Scan(); errors.Is(c.in.Err(), bufio.ErrTooLong) {
		return fmt.Errorf("the settings, with the file and the certificates, exceed the limit of %d MiB", maxMessage>>20)
	} else if !read {
		return errors.Join(errors.New("expected the settings on standard input"), c.in.Err())
	}
	if err := decode(c.in.Bytes(), &s); err != nil || !slices.Contains([]string{modeRun, modePrint, modeTest}, s.Mode) {
		return errors.Join(fmt.Errorf("outrider %s cannot read the settings; use the binary of the client's version", c.version), err)
	}
	c.settings = s
	files := &certificateFiles{parent: s.Directory, onlyNames: s.Mode == modePrint}
	defer func() { err = errors.Join(err, files.remove()) }()
	c.login.files = files
	c.login.probeSearchPath(ctx, s)
	draft, err := configure(s, files, &c.login, func(text string) { c.out.send("info", text) })
	if errors.Is(err, errNothingToRun) && s.Mode != modePrint {
		c.idle()
		return nil
	} else if err != nil {
		return err
	}
	text := draft.YAML()
	if c.config, err = draft.Parse(); err != nil { //nolint:contextcheck // it only looks up the name of a port
		return err
	}
	if s.Mode == modePrint {
		for _, name := range slices.Compact(slices.Sorted(slices.Values(files.names))) {
			text = "# Export " + name + " from the application's key store.\n" + text
		}
		c.out.send("config", text)
		return nil
	}
	c.log = c.out.logger(c.config.Log.Level, c.config.Redact)
	return c.serve(ctx, s, text)
}

// serve runs the daemon. text is the configuration as a file.
func (c *child) serve(ctx context.Context, s Settings, text string) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	if s.Mode == modeRun {
		c.adaptMessages(s)
	}
	c.warnOfOtherBrokers()
	commands := new(launcherServer)
	defer c.openLauncher(ctx, s, commands)()
	awaits := make(chan request, 1)
	go func() { defer stop(); c.readRequests(ctx, awaits, commands.supervisor.Load) }()
	c.announceStoppable()
	events := &recorder{out: c.out, log: c.log}
	supervisor, err := c.start(ctx, text, events, commands)
	if errors.Is(err, migrate.ErrMissing) && !s.CreateTables { // its hint would advise creating the tables
		err = cmp.Or(c.checkOtherSchemas(ctx), err)
	}
	if err != nil && c.config.InboxOnly() {
		c.skipCleanup(err, ctx.Done())
		return nil
	} else if err != nil {
		return err
	}
	commands.supervisor.Store(supervisor)
	go func() {
		if !c.awaitReady(ctx, supervisor) {
			return
		}
		if s.signalsCommits() {
			c.out.send("signals", "")
		}
		c.out.send("ready", fmt.Sprint(c.stopLimit().Milliseconds()))
		(&awaiter{child: c, daemon: supervisor, events: events, earlier: map[rowKey]bool{}}).serve(ctx, awaits)
	}()
	return supervisor.Run(ctx)
}

// start checks the connection, prepares the tables and opens the daemon.
func (c *child) start(ctx context.Context, text string, events *recorder, commands *launcherServer) (*daemon.Supervisor, error) {
	s := c.settings
	if err := c.checkConnection(ctx, s); err != nil {
		return nil, err
	}

	options := daemon.Options{Config: c.config, Logger: c.log, Stdout: writerFunc(func(line string) { c.out.send("info", line) }), Version: c.version}
	options.StopWorkers = c.tasksStopped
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
		hint := "if the application has any, set " + s.advice("outrider.destinations.NAME.to", s.option("to"))
		if first := c.config.Sources[0]; drivers.TableSet(first) == migrate.Rows {
			hint = "that call does not write the adopted table " + first.Table.Name
		}
		c.log.Info("no destination delivers "+s.advice("the events of Outbox.publish", "the enqueued events"), "hint", hint)
	}
	if s.Launcher != nil {
		options.AuthenticatePrivate = commands.authenticate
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

// readRequests returns at the end of the input.
func (c *child) readRequests(ctx context.Context, awaits chan<- request, supervisor func() *daemon.Supervisor) {
	for c.in.Scan() {
		var r request
		err := decode(c.in.Bytes(), &r)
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
