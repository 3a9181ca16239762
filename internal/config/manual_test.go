package config

import (
	"strings"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/doctest"
)

// Every YAML block in the manual is valid. A block can omit sources or destinations;
// an indented block continues the one before it.
func TestManualExamplesAreValid(t *testing.T) {
	environment := map[string]string{
		"OUTRIDER_DB":          "postgres://app@db/shop",
		"OUTRIDER_DSN":         "postgres://app@db/shop",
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
	}
	lookup := func(name string) (string, bool) {
		value, ok := environment[name]
		return value, ok
	}
	checkSchema := editorCheck(t)
	for _, page := range doctest.Pages(t) {
		var example string
		for _, b := range page.Blocks("yaml") {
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
				file += "destinations: [{name: orders, log: {}, from: earliest}]\n"
			}
			c, err := Parse("outrider.yaml", []byte(file), lookup)
			if err != nil {
				t.Errorf("%s: %v\n%s", page.Path, err, file)
				continue
			}
			if err := checkSchema(file); err != nil {
				t.Errorf("%s: %v", page.Path, err)
			}
			for _, d := range c.Destinations {
				if d.From != "earliest" {
					t.Errorf("%s: destination %s lacks from: earliest", page.Path, d.Name)
				}
			}
		}
	}
}
