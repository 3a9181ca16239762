package dburl

import (
	"cmp"
	"slices"
	"strings"
)

const mysqlTuning = `allowMultiQueries allowPublicKeyRetrieval autoReconnect cachePrepStmts cacheResultSetMetadata
	cacheServerConfiguration characterEncoding characterSetResults connectionCollation createDatabaseIfNotExist
	defaultFetchSize elideSetAutoCommits failOverReadOnly forceConnectionTimeZoneToSession logger maintainTimeStats
	maxQuerySizeToLog maxReconnects nullCatalogMeansCurrent nullDatabaseMeansCurrent permitMysqlScheme prepStmtCacheSize
	prepStmtCacheSqlLimit preserveInstants profileSQL rewriteBatchedStatements socketTimeout tcpKeepAlive tinyInt1isBit
	useAffectedRows useCursorFetch useJDBCCompliantTimezoneShift useLegacyDatetimeCode useLocalSessionState
	useServerPrepStmts useTimezone useUnicode zeroDateTimeBehavior binary_prefix charset encoding pool reconnect use_unicode`

// LocalZone returns the time zone that a MySQL JDBC URL names, or "" for none or UTC.
// Translate drops it, because the stores always connect in UTC.
func LocalZone(dsn string) string {
	u, ok := parse(dsn)
	if !ok || !u.foreign {
		return ""
	}
	return unlessUTC(u.takeZone())
}

func unlessUTC(zone string) string {
	if slices.Contains([]string{"UTC", "ETC/UTC", "GMT", "Z", "+00:00"}, strings.ToUpper(zone)) {
		return ""
	}
	return zone
}

// ZoneAdvice is the fix for an adopted table that states no zone although its URL has a LocalZone.
// The types of its columns are not known before a connection is open.
const ZoneAdvice = "set table.timestamp_zone if the application writes local time to TIMESTAMP columns, and table.zone if it writes it to DATETIME columns; " +
	"if it does neither, confirm that with zone: UTC"

func (u *foreignURL) takeZone() string {
	return cmp.Or(u.take("connectionTimeZone"), u.take("serverTimezone"), u.take("timezone"))
}

func (u *foreignURL) translateMySQL(o Options) {
	u.drop(mysqlTuning)
	u.takeZone()
	u.setDefault("socket", u.take("unix_socket"))
	if milliseconds := u.take("connectTimeout"); milliseconds != "" {
		u.setDefault("timeout", milliseconds+"ms")
	}
	if seconds := u.take("connect_timeout"); seconds != "" {
		u.setDefault("timeout", seconds+"s")
	}
	if !u.jdbc {
		return
	}
	u.setDefault("ssl-ca", u.take("serverSslCert"))
	mode := u.jdbcSSLMode()
	hasNativeTLS := slices.ContainsFunc([]string{"tls", "ssl-ca", "ssl-cert", "ssl-server-name"}, u.parameters.Has)
	if mode == "" && u.scheme == "mysql" && !hasNativeTLS {
		mode = "PREFERRED" // the default of MySQL Connector/J
	}
	if !o.SeparateTLS {
		u.setDefault("ssl-mode", mode)
	}
}

// jdbcSSLMode removes the TLS switches of Connector/J, and returns an ssl-mode that is at least as strict.
func (u *foreignURL) jdbcSSLMode() string {
	mode := u.take("sslMode")
	use, hasUse := u.takeSwitch("useSSL")
	require, _ := u.takeSwitch("requireSSL")
	verify, _ := u.takeSwitch("verifyServerCertificate")
	trust, _ := u.takeSwitch("trustServerCertificate")
	switch {
	case strings.EqualFold(mode, "trust"):
		return "REQUIRED"
	case mode != "":
		return mode
	case hasUse && !use:
		return "DISABLED"
	case verify, use && u.scheme == "mariadb" && !trust:
		return "VERIFY_IDENTITY"
	case use, require:
		return "REQUIRED"
	}
	return ""
}

// takeSwitch removes a Boolean parameter. It keeps one with an invalid value, which the store then refuses.
func (u *foreignURL) takeSwitch(name string) (on, given bool) {
	switch value := u.take(name); strings.ToLower(value) {
	case "true", "yes":
		return true, true
	case "false", "no":
		return false, true
	default:
		u.setDefault(name, value)
		return false, false
	}
}
