package cli

import "os"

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
