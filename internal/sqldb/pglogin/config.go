package pglogin

import (
	"maps"
	"regexp"
	"time"

	"github.com/jackc/pgx/v5"
)

// connectTimeout applies if the DSN sets none, because a server may accept a connection and never respond.
const connectTimeout = 10 * time.Second

// SetDefaults sets the parameters that all of Outrider's connections share. They are safe
// behind a transaction pooler.
func SetDefaults(c *pgx.ConnConfig) {
	if c.RuntimeParams == nil {
		c.RuntimeParams = map[string]string{}
	}
	maps.DeleteFunc(c.RuntimeParams, func(name, _ string) bool { return poolParameter.MatchString(name) })
	c.RuntimeParams["client_encoding"] = "UTF8" // so that a database with another encoding can be reported
	if c.RuntimeParams["application_name"] == "" {
		c.RuntimeParams["application_name"] = "outrider"
	}
	if c.ConnectTimeout == 0 {
		c.ConnectTimeout = connectTimeout
	}
}

// poolParameter matches the settings of an application's pgxpool, which the server would refuse.
var poolParameter = regexp.MustCompile(`^pool_\w+$`)
