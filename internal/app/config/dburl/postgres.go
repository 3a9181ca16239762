package dburl

import (
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/sqldb"
)

const postgresTuning = `adaptiveFetch assumeMinServerVersion autosave binaryTransfer cancelSignalTimeout characterEncoding
	charSet cleanupSavepoints defaultRowFetchSize escapeSyntaxCallMode hostRecheckSeconds loadBalanceHosts loggerFile
	loggerLevel loginTimeout logServerErrorDetail logUnclosedConnections preferQueryMode preparedStatementCacheQueries
	preparedStatementCacheSizeMiB prepareThreshold reWriteBatchedInserts serverTimezone socketTimeout stringtype
	tcpKeepAlive tcpNoDelay useUnicode prepared_statement_cache_size async_fallback`

func (u *foreignURL) translatePostgres() {
	u.drop(postgresTuning)
	u.setDefault("search_path", u.take("currentSchema"))
	if schema := u.take("schema"); schema != "" { // one case-sensitive name
		u.setDefault("search_path", sqldb.For(outrider.Postgres).Quote(schema))
	}
	u.setDefault("application_name", u.take("ApplicationName"))
	u.setDefault("connect_timeout", u.take("connectTimeout"))
	u.setDefault("channel_binding", u.take("channelBinding"))
	if u.take("targetServerType") != "" {
		u.setDefault("target_session_attrs", "primary") // no other server can run an outbox
	}
	u.setDefault("sslmode", u.postgresSSLMode())
	if !u.jdbc {
		u.translateNodeSettings()
	}
}

// postgresSSLMode removes the parameter ssl and returns the equivalent sslmode.
func (u *foreignURL) postgresSSLMode() string {
	enabled := "verify-full"
	switch u.parameters.Get("sslfactory") {
	case "org.postgresql.ssl.NonValidatingFactory":
		enabled = "require"
		u.take("sslfactory")
	case "org.postgresql.ssl.DefaultJavaSSLFactory":
		u.take("sslfactory")
	}
	if !u.parameters.Has("ssl") {
		return ""
	}
	switch ssl := strings.ToLower(u.take("ssl")); {
	case ssl == "", ssl == "true", ssl == "1" && !u.jdbc:
		return enabled
	case ssl == "false":
		return ""
	default: // asyncpg takes the values of sslmode
		return ssl
	}
}
