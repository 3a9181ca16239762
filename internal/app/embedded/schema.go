package embedded

import (
	"net/url"

	"github.com/outrider-dev/outrider/internal/app/config"
)

// setSchema applies Settings.Schema to a PostgreSQL source. The option of Python and Node.js overrides
// the file, like their others. In Spring, checkConnection reports a file that names another schema.
func (c *configurer) setSchema(source config.Block) {
	if c.Client == "" {
		source.From("outrider.schema").Map("postgres").Default("schema", c.Schema)
		return
	}
	source.From(c.option("schema")).Map("postgres").Set("schema", c.Schema)
}

// withMySQLDatabase replaces the database of a MySQL URL, unless name is empty. It returns any other DSN unchanged.
func withMySQLDatabase(dsn, name string) string {
	address, err := url.Parse(dsn)
	if name == "" || err != nil || address.Scheme != "mysql" && address.Scheme != "mariadb" {
		return dsn
	}
	address.Path = "/" + name
	return address.String()
}
