package cli

import (
	"os"
	"strings"

	"github.com/outrider-dev/outrider/internal/config"
)

// selection has the flags that select a database and its tables.
type selection struct {
	DB     string `name:"db" env:"OUTRIDER_DB" placeholder:"DSN" help:"Database address: postgres://user@host:5432/name, mysql://user@host:3306/name or sqlite:path/to/file.db."`
	File   string `name:"config" short:"c" env:"OUTRIDER_CONFIG" placeholder:"FILE" help:"Configuration file that defines the database. Alternative to --db."`
	Source string `name:"source" placeholder:"NAME" help:"Source to use, if the configuration file has several."`
	Tasks  bool   `name:"tasks" help:"Operate on tasks instead of events."`
	Copies bool   `name:"copies" help:"Operate on the further destinations of an adopted table instead of its first."`
	schemaFlag
	serverFlags
}

// Selection implements tableCommand for a command that embeds the flags.
func (f selection) Selection() selection { return f }

// Selection implements tableCommand for a command that can only use a server.
func (f serverFlags) Selection() selection { return selection{serverFlags: f} }

// serverFlags select an admin server. No flag takes the token itself, because other
// users can read a process's arguments.
type serverFlags struct {
	Server    string `env:"OUTRIDER_SERVER" placeholder:"URL" help:"Address of a console, to use instead of a database connection."`
	TokenFile string `env:"OUTRIDER_TOKEN_FILE" placeholder:"FILE" help:"File with the access token for --server. Default: the token in OUTRIDER_TOKEN."`

	launcher *launcher // replaces both flags
}

// schemaFlag accompanies --db.
type schemaFlag struct {
	Schema string `name:"schema" env:"OUTRIDER_SCHEMA" placeholder:"NAME" help:"PostgreSQL schema of Outrider's tables, for --db. Default: the connection's search_path."`
}

// schemaOption returns the flag that selects the same schema in another command.
func (f schemaFlag) schemaOption() string {
	if f.Schema == os.Getenv("OUTRIDER_SCHEMA") {
		return ""
	}
	return option("schema", f.Schema)
}

// flags give the same selection to another command, without a password.
func (t *selectedTable) args() string {
	var b strings.Builder
	db, file := os.Getenv("OUTRIDER_DB"), os.Getenv("OUTRIDER_CONFIG")
	server := os.Getenv("OUTRIDER_SERVER")
	// With several in the environment, a flag has to say which is meant.
	if t.DB != "" && (t.DB != db || file+server != "") {
		b.WriteString(" --db " + quote(config.RedactDSN(t.DB)))
	}
	if t.File != "" && (t.File != file || db+server != "") {
		b.WriteString(" -c " + quote(t.File))
	}
	if t.File == "" && t.Server == "" {
		b.WriteString(t.schemaOption())
	}
	b.WriteString(t.options())
	if t.Source != "" {
		b.WriteString(" --source " + quote(t.Source))
	}
	if t.Copies {
		b.WriteString(" --copies")
	}
	if t.Tasks {
		b.WriteString(" --tasks")
	}
	return b.String()
}
