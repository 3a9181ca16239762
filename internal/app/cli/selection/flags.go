package selection

import (
	"os"
	"strings"

	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/config"
)

// Flags has the flags that select a database and its tables.
type Flags struct {
	DB     string `name:"db" env:"OUTRIDER_DB" placeholder:"DSN" help:"Database address: postgres://user@host:5432/name, mysql://user@host:3306/name or sqlite:path/to/file.db."`
	File   string `name:"config" short:"c" env:"OUTRIDER_CONFIG" placeholder:"FILE" help:"Configuration file that defines the database. Alternative to --db."`
	Source string `name:"source" placeholder:"NAME" help:"Source to use, if the configuration file has several."`
	Tasks  bool   `name:"tasks" help:"Operate on tasks instead of events."`
	Copies bool   `name:"copies" help:"Operate on the further destinations of an adopted table instead of its first."`
	SchemaFlag
	ServerFlags
}

// Selection implements Command for a command that embeds the flags.
func (f Flags) Selection() Flags { return f }

// Selection implements Command for a command that can only use a server.
func (f ServerFlags) Selection() Flags { return Flags{ServerFlags: f} }

// ServerFlags select an admin server. No flag takes the token itself, because other
// users can read a process's arguments.
type ServerFlags struct {
	Server    string `env:"OUTRIDER_SERVER" placeholder:"URL" help:"Address of a console, to use instead of a database connection."`
	TokenFile string `env:"OUTRIDER_TOKEN_FILE" placeholder:"FILE" help:"File with the access token for --server. Default: the token in OUTRIDER_TOKEN, or else the one that a process of this user has generated."`

	launcher *launcher // replaces both flags
}

// SchemaFlag accompanies --db.
type SchemaFlag struct {
	Schema string `name:"schema" env:"OUTRIDER_SCHEMA" placeholder:"NAME" help:"PostgreSQL schema of Outrider's tables, for --db. Default: the connection's search_path."`
}

// SchemaOption returns the flag that selects the same schema in another command.
func (f SchemaFlag) SchemaOption() string {
	if f.Schema == os.Getenv("OUTRIDER_SCHEMA") {
		return ""
	}
	return output.Option("schema", f.Schema)
}

// Args returns the flags that select the same table in another command, without a password.
func (t *Table) Args() string {
	var b strings.Builder
	db, file := os.Getenv("OUTRIDER_DB"), os.Getenv("OUTRIDER_CONFIG")
	server := os.Getenv("OUTRIDER_SERVER")
	// With several in the environment, a flag has to say which is meant.
	if t.DB != "" && (t.DB != db || file+server != "") {
		b.WriteString(" --db " + output.Quote(config.RedactDSN(t.DB)))
	}
	if t.File != "" && (t.File != file || db+server != "") {
		b.WriteString(" -c " + output.Quote(t.File))
	}
	if t.Embedded {
		b.WriteString(" --embedded")
	}
	if (t.File == "" || t.Embedded || t.Config != nil && t.Config.Partial()) && t.Server == "" {
		b.WriteString(t.SchemaOption())
	}
	b.WriteString(t.Options())
	if t.Source != "" {
		b.WriteString(" --source " + output.Quote(t.Source))
	}
	if t.Copies {
		b.WriteString(" --copies")
	}
	if t.Tasks {
		b.WriteString(" --tasks")
	}
	return b.String()
}
