// Package cli is the command line: what it takes, does and prints. Everything
// goes through Run, so tests call it as a shell would.
package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/drivers"
	"github.com/outrider-dev/outrider/internal/drivers/cloud"
	"github.com/outrider-dev/outrider/internal/embedded"
	"github.com/outrider-dev/outrider/store"
)

// The exit codes; migrate status has some of its own.
const (
	exitOK     = 0
	exitFailed = 1
	exitUsage  = 2
)

// commands is the whole command line, as kong reads it from tags.
type commands struct {
	Output string `short:"o" enum:"text,json" default:"text" placeholder:"text|json" help:"Output format: text or json. In JSON, IDs are strings, durations are in seconds, and errors are objects on standard error."`

	Init     initCmd     `cmd:"" group:"everyday" help:"Create a configuration file."`
	Adopt    adoptCmd    `cmd:"" group:"everyday" help:"Inspect an existing outbox table and print a mapping for it."`
	Run      runCmd      `cmd:"" group:"everyday" help:"Run the relay with a configuration file."`
	Status   statusCmd   `cmd:"" group:"everyday" help:"Show the backlog of each destination, oldest first."`
	Failures failuresCmd `cmd:"" group:"everyday" help:"Group FAILED events by cause, with advice."`
	Redrive  redriveCmd  `cmd:"" group:"everyday" help:"Send FAILED events again, with a preview, canary and rate limit."`

	Demo    demoCmd    `cmd:"" group:"start" help:"Run a local crash-recovery demo. No servers are needed."`
	Dev     devCmd     `cmd:"" group:"start" help:"Relay one database to one destination, without a configuration file."`
	Migrate migrateCmd `cmd:"" group:"start" help:"Create, upgrade, check or drop the outbox tables."`
	Config  configCmd  `cmd:"" group:"start" help:"Validate or explain a configuration file."`
	Console consoleCmd `cmd:"" group:"start" help:"Serve the web console and the admin API."`
	Access  accessCmd  `cmd:"" group:"start" help:"Create and check credentials for the console."`
	Route   routeCmd   `cmd:"" group:"start" help:"Test the routes in a configuration file."`
	Schema  schemaCmd  `cmd:"" group:"start" help:"Check and test event schemas, and list the versions in use."`

	Explain explainCmd `cmd:"" group:"look" help:"Explain why an event waits, and whether resending it is safe."`
	Doctor  doctorCmd  `cmd:"" group:"look" help:"Check the database, destinations and configuration, and suggest fixes."`
	List    listCmd    `cmd:"" group:"look" help:"List events, filtered by state, type, key or destination."`
	Show    showCmd    `cmd:"" group:"look" help:"Show an event's payload, delivery state and last error."`
	Trace   traceCmd   `cmd:"" group:"look" help:"Show an event's attempts, receipts and redrives."`
	Top     topCmd     `cmd:"" group:"look" help:"Watch backlogs, relays and failures."`
	Tail    tailCmd    `cmd:"" group:"look" help:"Print events as they are committed."`

	Discard discardCmd `cmd:"" group:"act" help:"Discard a previewed set of FAILED events and unblock their keys."`
	Retry   retryCmd   `cmd:"" group:"act" help:"Short form of redrive for one FAILED or waiting event, without a preview."`
	Skip    skipCmd    `cmd:"" group:"act" help:"Short form of discard for one FAILED or waiting event, without a preview."`
	Replay  replayCmd  `cmd:"" group:"act" help:"Send published, excluded or archived events."`
	Restore restoreCmd `cmd:"" group:"act" help:"Make discarded events FAILED again, so that they can be redriven."`
	Ops     opsCmd     `cmd:"" group:"act" help:"List, approve, pause, resume and cancel bulk operations."`
	Pause   pauseCmd   `cmd:"" group:"act" help:"Stop delivery to a destination in all relays."`
	Resume  resumeCmd  `cmd:"" group:"act" help:"Resume delivery to a paused destination."`
	Reload  reloadCmd  `cmd:"" group:"act" help:"Make a relay reload its configuration file."`
	Cleanup cleanupCmd `cmd:"" group:"act" help:"Run, pause or review the deletion of expired events."`
	Archive archiveCmd `cmd:"" group:"act" help:"List, verify and restore archived events."`
	Audit   auditCmd   `cmd:"" group:"act" help:"List and verify the record of operators' changes."`

	Import     importCmd     `cmd:"" group:"rare" help:"Convert the configuration of another program."`
	Capture    captureCmd    `cmd:"" group:"rare" help:"Resync or remove change data capture."`
	Retire     retireCmd     `cmd:"" group:"rare" help:"Delete the delivery state of an unused destination."`
	Rebase     rebaseCmd     `cmd:"" group:"rare" help:"Resume delivery after a restore or a move to another cluster."`
	Note       noteCmd       `cmd:"" group:"rare" help:"Set the note that the console shows on a failure group."`
	Completion completionCmd `cmd:"" group:"rare" help:"Print a completion script for bash, zsh or fish."`
	Version    versionCmd    `cmd:"" group:"rare" help:"Print the version."`

	// Without a group, these would add an empty heading to the help.
	Embedded embeddedCmd `cmd:"" group:"rare" hidden:""`
	Complete completeCmd `cmd:"" group:"rare" name:"__complete" hidden:""`

	ShowVersion versionFlag `name:"version" hidden:"" help:"Print the version."`
}

var groups = []kong.Group{
	{Key: "everyday", Title: "Everyday commands:"},
	{Key: "start", Title: "Set up:"},
	{Key: "look", Title: "Inspect:"},
	{Key: "act", Title: "Operate:"},
	{Key: "rare", Title: "Rarely needed:"},
}

const about = "Outrider is a transactional outbox. Write events in your database transaction, and the relay delivers them at least once, in order per key."

// app is what a command works with.
type app struct {
	config   *config.Config // the last that a selection has loaded
	ctx      context.Context
	in       io.Reader
	out, err io.Writer
	args     []string
	json     bool
	// open is drivers.OpenInspector; tests put in a store of theirs.
	open func(context.Context, config.Source, *slog.Logger) (store.Store, error)
	// command is which one it is, for hints.
	command string
	// given are the flags of the command line itself; the others' values are
	// defaults or from the environment.
	given map[string]bool
	// flags name the database that a command works on, as it was named; "" if
	// it is the environment, or several.
	flags string
	// file is the selection of run, where it is of several sources.
	file *selection
	// destination is the one that the command names, or "".
	destination string
	// table is the one on which runCommand runs the command, or nil if the selection decides.
	table *sourceTable
	// collect, if set, receives the result instead of the output.
	collect func(v any, text func(io.Writer), next string) error
	// mentionedCopies is set by mentionCopies.
	mentionedCopies bool
	// redact takes secrets out of whatever is printed.
	redact func(string) string
	// hints is set when a launcher has connected.
	hints embedded.Hints
}

// Run runs the command line and returns the exit code.
func Run(ctx context.Context, args []string, in io.Reader, out, errOut io.Writer) int {
	a := &app{ctx: ctx, in: in, out: out, err: errOut, open: drivers.OpenInspector}
	return a.run(args) //nolint:contextcheck // commands use a.ctx
}

// exit is how kong ends after it has printed help.
type exit int

func (a *app) run(args []string) (code int) {
	drivers.UseCloud(cloud.Drivers{})
	a.redact = redactArguments(args)
	a.args, a.json = args, asksForJSON(args)
	var c commands
	parser, err := newParser(&c, a)
	if err != nil {
		return a.fail(err, exitFailed)
	}
	defer func() {
		switch r := recover().(type) {
		case nil:
		case exit:
			code = int(r)
		default:
			panic(r)
		}
	}()
	switch {
	case len(args) == 0:
		args = []string{"--help"}
	case args[0] == "help": // as other programs have it
		args = append(slices.Clone(args[1:]), "--help")
	}
	k, err := parser.Parse(args)
	if err != nil {
		return a.usage(err)
	}
	a.json = c.Output == "json"
	a.command = k.Selected().FullPath()
	a.given, a.destination = map[string]bool{}, namedDestination(k.Selected())
	for _, p := range k.Path {
		if p.Flag != nil && !p.Resolved {
			a.recordFlag(p.Flag)
		}
	}
	a.useLauncher(k.Selected().Target.Addr().Interface())
	if err := a.runCommand(k); err != nil {
		var u *usageError
		var e *ended
		switch {
		case errors.As(err, &u):
			return a.usage(err)
		case errors.As(err, &e) && e.error == nil:
			return e.code // and all is said
		case errors.As(err, &e) && e.code != 0:
			return a.fail(err, e.code)
		}
		return a.fail(err, exitFailed)
	}
	return exitOK
}

// recordFlag notes a flag of the command line. Repeating one is not an error, because
// scripts override their defaults that way.
func (a *app) recordFlag(f *kong.Flag) {
	if a.given[f.Name] && !f.IsCumulative() && !f.IsBool() && !a.json {
		fmt.Fprintf(a.err, "warning: --%s is repeated; only its last value is used\n", f.Name)
	}
	a.given[f.Name] = true
}

func newParser(c *commands, a *app) (*kong.Kong, error) {
	return kong.New(c,
		kong.Name("outrider"),
		kong.Description(about),
		kong.Writers(a.out, a.err),
		kong.Bind(a),
		kong.IgnoreFields(otherCommands(a.args)...),
		kong.PostBuild(hideRefusedFlags),
		kong.Exit(func(code int) { panic(exit(code)) }),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true, WrapUpperBound: 100, NoExpandSubcommands: true, FlagsLast: true}),
		kong.ExplicitGroups(groups),
	)
}

// otherCommands returns patterns for the commands that the parser can omit, because the first argument
// names another one. Building the whole grammar takes longer than many commands.
func otherCommands(args []string) []string {
	var others []string
	named := false
	for field := range reflect.TypeFor[commands]().Fields() {
		if _, hidden := field.Tag.Lookup("hidden"); hidden || field.Tag.Get("group") == "" { // a flag, or a command such as __complete, which needs the whole grammar
			continue
		}
		if len(args) > 0 && args[0] == strings.ToLower(field.Name) {
			named = true
		} else {
			others = append(others, field.Name)
		}
	}
	if !named {
		return nil
	}
	return []string{`^commands\.(` + strings.Join(others, "|") + `)$`}
}

// asksForJSON finds out before anything is parsed, for errors of the parser.
func asksForJSON(args []string) bool {
	for i, arg := range args {
		switch {
		case arg == "--":
			return false
		case arg == "-o" || arg == "--output":
			if i+1 < len(args) && args[i+1] == "json" {
				return true
			}
		case arg == "-ojson" || arg == "-o=json" || arg == "--output=json":
			return true
		}
	}
	return false
}

// ended is an error with an exit code of its own; without one in it, all has
// been printed.
type ended struct {
	error
	code int
}

func (e *ended) Error() string {
	if e.error == nil {
		return fmt.Sprintf("exit code %d", e.code)
	}
	return e.error.Error()
}

func (e *ended) Unwrap() error { return e.error }

// usageError is a mistake in how a command was called.
type usageError struct{ error }

func usagef(format string, args ...any) error {
	return &usageError{fmt.Errorf(format, args...)}
}

// usage prints a mistake in the call.
func (a *app) usage(err error) int {
	if outrider.Hint(err) == "" {
		command := "outrider"
		var p *kong.ParseError
		switch {
		case a.command != "":
			command = a.command
		case errors.As(err, &p) && p.Context != nil && p.Context.Selected() != nil:
			command = p.Context.Selected().FullPath()
		}
		hint := command + " --help"
		if p != nil && p.Context != nil && strings.HasPrefix(err.Error(), "unexpected argument ") {
			if names := commandsOf(p.Context.Selected(), p.Context.Model.Node); names != "" {
				err = errors.New(strings.Replace(err.Error(), "unexpected argument", "unknown command", 1))
				hint = "available commands: " + names + "; see " + hint
			}
		}
		if needsFileBesideLauncher(err) {
			hint = "this command does not run through the application; " + embedded.PrintFile + ", and add -c outrider.yaml"
		}
		if m := noValue.FindStringSubmatch(err.Error()); m != nil {
			err = fmt.Errorf("%s requires a value", m[1])
		}
		if dash := a.dashed(err); dash != "" {
			err = fmt.Errorf("unknown flag %s", dash)
			hint = "to pass an argument that starts with -, put it last, after --: " + command + " [flags] -- " + quote(dash)
		}
		err = outrider.WithHint(err, hint)
	}
	return a.fail(err, exitUsage)
}

// commandsOf names the commands that can follow; "" if none can.
func commandsOf(n, top *kong.Node) string {
	if n == nil {
		n = top
	}
	var names []string
	for _, c := range n.Children {
		if c.Type == kong.CommandNode && !c.Hidden {
			names = append(names, c.Name)
		}
	}
	return strings.Join(names, ", ")
}

// noValue is what the parser says of a flag at the end of the line.
var noValue = regexp.MustCompile(`^(--[\w-]+): expected \w+ value but got "EOL"`)

// dashed is the argument that was taken for a flag, if it can have been meant as
// an id: no flag of ours begins with a digit.
func (a *app) dashed(err error) string {
	if !strings.Contains(err.Error(), "unknown flag") {
		return ""
	}
	for _, arg := range a.args {
		if len(arg) > 1 && arg[0] == '-' && arg[1] >= '0' && arg[1] <= '9' {
			return arg
		}
	}
	return ""
}

// failure is an error as JSON.
type failure struct {
	Error    string           `json:"error"`
	Hint     string           `json:"hint,omitempty"`
	Problems []config.Problem `json:"problems,omitempty"` // of a configuration file, each by itself
	Code     int              `json:"exit_code"`
}

// fail prints an error and what to do about it.
func (a *app) fail(err error, code int) int {
	var invalid *config.Error
	hint := a.hints.Apply(runnable(outrider.Hint(err), a.flags))
	if errors.As(err, &invalid) && hint == "" {
		hint = "see docs/reference/configuration.md for all keys and their defaults"
		other := func(p config.Problem) bool { return !p.MissingVariable }
		if !slices.ContainsFunc(invalid.Problems, other) {
			hint = "set the variable in this command's environment, for example: NAME=value outrider ..."
		}
	}
	// Drivers spread an error over lines.
	text := strings.Join(strings.Fields(a.redact(err.Error())), " ")
	if a.json {
		f := failure{Error: text, Hint: a.redact(hint), Code: code}
		if invalid != nil {
			f.Error, f.Problems = a.redact(err.Error()), invalid.Problems
		}
		enc := json.NewEncoder(a.err)
		enc.SetEscapeHTML(false)
		_ = enc.Encode(f) // like every write to the terminal
		return code
	}
	switch {
	case errors.As(err, &invalid):
		for line := range strings.SplitSeq(invalid.Error(), "\n") {
			fmt.Fprintf(a.err, "error: %s\n", a.redact(line))
		}
	default:
		fmt.Fprintf(a.err, "error: %s\n", text)
	}
	if hint != "" {
		fmt.Fprintf(a.err, "hint: %s\n", a.redact(hint))
	}
	return code
}

// print writes a result: v as JSON, or what text writes, and then the command
// that is useful next.
func (a *app) print(v any, text func(w io.Writer), next string) error {
	if a.collect != nil {
		return a.collect(v, text, next)
	}
	next = a.hints.Apply(next)
	if !a.json {
		var body, b strings.Builder
		text(&body)
		b.WriteString(a.advice(body.String()))
		if next != "" {
			fmt.Fprintf(&b, "next: %s\n", next)
		}
		_, err := io.WriteString(a.out, b.String())
		return err
	}
	data, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if next != "" && len(data) > 2 && data[len(data)-1] == '}' {
		n, err := json.Marshal(next)
		if err != nil {
			return err
		}
		data = append(append(data[:len(data)-1], `,"next":`...), append(n, '}')...)
	}
	var indented strings.Builder
	enc := json.NewEncoder(&indented)
	enc.SetIndent("", "  ")
	enc.SetEscapeHTML(false)
	if err := enc.Encode(json.RawMessage(data)); err != nil {
		return err
	}
	_, err = io.WriteString(a.out, indented.String())
	return err
}

// say tells people something on the way, on standard error.
func (a *app) say(format string, args ...any) {
	text := a.hints.Apply(a.redact(fmt.Sprintf(format, args...)))
	if a.json {
		a.logger(config.Log{Level: "info"}).Info(text)
		return
	}
	fmt.Fprintln(a.err, text)
}

// logger writes messages to standard error, without secrets.
func (a *app) logger(c config.Log) *slog.Logger {
	var level slog.Level
	_ = level.UnmarshalText([]byte(c.Level)) // one of four, as the file was read
	o := &slog.HandlerOptions{Level: level, ReplaceAttr: func(_ []string, at slog.Attr) slog.Attr {
		switch at.Value.Kind() {
		case slog.KindString:
			if at.Value.String() == "" {
				return slog.Attr{} // left out: there is no hint, no destination, ...
			}
			at.Value = slog.StringValue(a.redact(at.Value.String()))
		case slog.KindAny:
			if err, ok := at.Value.Any().(error); ok {
				at.Value = slog.StringValue(a.redact(err.Error()))
			}
		}
		return at
	}}
	if c.Format == "json" || a.json {
		return slog.New(&runnableHints{slog.NewJSONHandler(a.err, o), a, a.flags})
	}
	return slog.New(&runnableHints{slog.NewTextHandler(a.err, o), a, a.flags})
}

// runnableHints puts the flags that name the database into the hints of a log.
// What a relay of one of several sources says has the source in its attributes.
type runnableHints struct {
	slog.Handler
	a     *app
	flags string
}

func (h *runnableHints) WithAttrs(attrs []slog.Attr) slog.Handler {
	flags := h.flags
	for _, at := range attrs {
		if at.Key == "source" && flags == "" && h.a.file != nil {
			flags = h.a.file.of(at.Value.String(), true).flags()
		}
	}
	return &runnableHints{h.Handler.WithAttrs(attrs), h.a, flags}
}

func (h *runnableHints) WithGroup(name string) slog.Handler {
	return &runnableHints{h.Handler.WithGroup(name), h.a, h.flags}
}

func (h *runnableHints) Handle(ctx context.Context, r slog.Record) error {
	out := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	r.Attrs(func(at slog.Attr) bool {
		if at.Key == "hint" && at.Value.Kind() == slog.KindString {
			at.Value = slog.StringValue(runnable(at.Value.String(), h.flags))
		}
		out.AddAttrs(at)
		return true
	})
	return h.Handler.Handle(ctx, out)
}
