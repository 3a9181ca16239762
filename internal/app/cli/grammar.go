package cli

import (
	"reflect"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/inspect"
	"github.com/outrider-dev/outrider/internal/app/cli/migration"
	"github.com/outrider-dev/outrider/internal/app/cli/operate"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/retention"
	"github.com/outrider-dev/outrider/internal/app/cli/serve"
	"github.com/outrider-dev/outrider/internal/app/cli/setup"
)

// commands is the whole command line, as kong reads it from tags.
type commands struct {
	Output string `short:"o" enum:"text,json" default:"text" placeholder:"text|json" help:"Output format: text or json. In JSON, IDs are strings, durations are in seconds, and errors are objects on standard error."`

	Init     setup.Init       `cmd:"" group:"everyday" help:"Create a configuration file."`
	Adopt    setup.Adopt      `cmd:"" group:"everyday" help:"Inspect an existing outbox table and print a mapping for it."`
	Run      serve.Run        `cmd:"" group:"everyday" help:"Run the relay with a configuration file."`
	Status   inspect.Status   `cmd:"" group:"everyday" help:"Show the backlog of each destination, oldest first."`
	Failures inspect.Failures `cmd:"" group:"everyday" help:"Group FAILED events by cause, with advice."`
	Redrive  operate.Redrive  `cmd:"" group:"everyday" help:"Send FAILED events again, with a preview, canary and rate limit."`

	Demo    serve.Demo        `cmd:"" group:"start" help:"Run a local crash-recovery demo. No servers are needed."`
	Dev     serve.Dev         `cmd:"" group:"start" help:"Relay one database to one destination, without a configuration file."`
	Migrate migration.Migrate `cmd:"" group:"start" help:"Create, upgrade, check or drop the outbox tables."`
	Config  setup.Config      `cmd:"" group:"start" help:"Validate or explain a configuration file."`
	Console serve.Console     `cmd:"" group:"start" help:"Serve the web console and the admin API."`
	Access  setup.Access      `cmd:"" group:"start" help:"Create and check credentials for the console."`
	Route   setup.Route       `cmd:"" group:"start" help:"Test the routes in a configuration file."`
	Schema  setup.Schema      `cmd:"" group:"start" help:"Check and test event schemas, and list the versions in use."`

	Explain inspect.Explain `cmd:"" group:"look" help:"Explain why an event waits, and whether resending it is safe."`
	Doctor  inspect.Doctor  `cmd:"" group:"look" help:"Check the database, destinations and configuration, and suggest fixes."`
	List    inspect.List    `cmd:"" group:"look" help:"List events, filtered by state, type, key or destination."`
	Show    inspect.Show    `cmd:"" group:"look" help:"Show an event's payload, delivery state and last error."`
	Trace   inspect.Trace   `cmd:"" group:"look" help:"Show an event's attempts, receipts and redrives."`
	Top     inspect.Top     `cmd:"" group:"look" help:"Watch backlogs, relays and failures."`
	Tail    inspect.Tail    `cmd:"" group:"look" help:"Print events as they are committed."`

	Discard operate.Discard   `cmd:"" group:"act" help:"Discard a previewed set of FAILED events and unblock their keys."`
	Retry   operate.Retry     `cmd:"" group:"act" help:"Short form of redrive for one FAILED or waiting event, without a preview."`
	Skip    operate.Skip      `cmd:"" group:"act" help:"Short form of discard for one FAILED or waiting event, without a preview."`
	Replay  operate.Replay    `cmd:"" group:"act" help:"Send published, excluded or archived events."`
	Restore operate.Restore   `cmd:"" group:"act" help:"Make discarded events FAILED again, so that they can be redriven."`
	Ops     operate.Ops       `cmd:"" group:"act" help:"List, approve, pause, resume and cancel bulk operations."`
	Pause   operate.Pause     `cmd:"" group:"act" help:"Stop delivery to a destination in all relays."`
	Resume  operate.Resume    `cmd:"" group:"act" help:"Resume delivery to a paused destination."`
	Reload  operate.Reload    `cmd:"" group:"act" help:"Make a relay reload its configuration file."`
	Cleanup retention.Cleanup `cmd:"" group:"act" help:"Run, pause or review the deletion of expired events."`
	Archive retention.Archive `cmd:"" group:"act" help:"List, verify and restore archived events."`
	Audit   operate.Audit     `cmd:"" group:"act" help:"List and verify the record of operators' changes."`

	Import     setup.Import      `cmd:"" group:"rare" help:"Convert the configuration of another program."`
	Capture    migration.Capture `cmd:"" group:"rare" help:"Resync or remove change data capture."`
	Retire     operate.Retire    `cmd:"" group:"rare" help:"Delete the delivery state of an unused destination."`
	Rebase     operate.Rebase    `cmd:"" group:"rare" help:"Resume delivery after a restore or a move to another cluster."`
	Note       operate.Note      `cmd:"" group:"rare" help:"Set the note that the console shows on a failure group."`
	Completion completionCmd     `cmd:"" group:"rare" help:"Print a completion script for bash, zsh or fish."`
	Version    versionCmd        `cmd:"" group:"rare" help:"Print the version."`

	// Without a group, these would add an empty heading to the help.
	Embedded serve.Embedded `cmd:"" group:"rare" hidden:""`
	Complete completeCmd    `cmd:"" group:"rare" name:"__complete" hidden:""`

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

func newParser(c *commands, a *command.Invocation, args []string) (*kong.Kong, error) {
	return kong.New(c,
		kong.Name("outrider"),
		kong.Description(about),
		kong.Writers(a.Out, a.Err),
		kong.Bind(a),
		kong.IgnoreFields(otherCommands(args)...),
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

// hideRefusedFlags omits shared flags from the help of the commands that refuse them.
func hideRefusedFlags(k *kong.Kong) error {
	for _, leaf := range k.Model.Leaves(true) {
		for _, f := range leaf.Flags {
			f.Hidden = f.Hidden || output.DatabaseOnly(leaf.FullPath()) && (f.Name == "server" || f.Name == "token-file") ||
				leaf.FullPath() == "outrider migrate truncate" && f.Name == "tasks"
		}
	}
	return nil
}
