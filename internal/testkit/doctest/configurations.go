package doctest

import "strings"

// Configurations returns a complete configuration file for each YAML block of the page that is Outrider's.
// A block can omit sources or destinations, and an indented block continues the one before it.
func (p Page) Configurations() (files []string) {
	var example string
	for _, b := range p.Blocks("yaml") {
		if strings.HasPrefix(b.ID, "helm-values") || b.ID == "argo-cd" || b.ID == "liquibase" { // files of other tools
			continue
		}
		if b.ID == "embedded-mapping" { // the application completes it; see TestLauncherOnAnAdoptedTable
			continue
		}
		if !strings.HasPrefix(b.Code, " ") {
			example = ""
		}
		example += b.Code
		file := strings.ReplaceAll(example, "mysql: {dsn: {env: OUTRIDER_DSN}}", "mysql: {dsn: {env: MYSQL_DSN}}") // adopt uses one name for both
		if !strings.Contains(file, "sources:") {
			file += "sources: [{name: shop, postgres: {dsn: {env: OUTRIDER_DB}}}]\n"
		}
		if !strings.Contains(file, "destinations:") && !strings.Contains(file, "workers:") {
			file += "destinations: [{name: orders, log: {}, from: earliest}]\n" // some mappings require from
		}
		files = append(files, file)
	}
	return files
}

// LookupEnv provides the environment variables that the manual's configurations name.
func LookupEnv(name string) (string, bool) {
	value, ok := map[string]string{
		"OUTRIDER_DB":          "postgres://app@db/shop",
		"OUTRIDER_DSN":         "postgres://app@db/shop",
		"DATABASE_URL":         "postgres://app@db/shop",
		"MYSQL_DSN":            "mysql://app@db/shop",
		"SHARD1_DB":            "postgres://app@db1/shop",
		"SHARD2_DB":            "postgres://app@db2/shop",
		"SHARD3_DB":            "postgres://app@db3/shop",
		"SHARD4_DB":            "postgres://app@db4/shop",
		"KAFKA_BROKERS":        "kafka:9092",
		"BROKER_PASSWORD":      "example",
		"S3_ACCESS_KEY_ID":     "example",
		"S3_SECRET_ACCESS_KEY": "example",
		"OIDC_CLIENT_SECRET":   "client-secret",
		"WEBHOOK_SECRET":       "whsec_" + strings.Repeat("A", 32),
	}[name]
	return value, ok
}
