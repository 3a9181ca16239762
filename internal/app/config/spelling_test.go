package config

import (
	"encoding/binary"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"
)

func listEnvironment(name string) (string, bool) {
	if value, ok := map[string]string{"BROKERS": "a:9092, b:9092,", "NESTED": "${TOPIC},$${TOPIC}"}[name]; ok {
		return value, true
	}
	return environment(name)
}

// settingsOf parses a file, and clears everything that depends on its spelling.
func settingsOf(t *testing.T, file string) *Config {
	t.Helper()
	c, err := Parse("f", []byte(file), listEnvironment)
	if err != nil {
		t.Fatalf("%v\n%s", err, file)
	}
	c.at, c.secrets, c.urls, c.webhooks = nil, nil, nil, nil
	return c
}

func TestEquivalentSpellings(t *testing.T) {
	check := editorCheck(t)
	const log = "  log: {}\n"
	for format, spellings := range map[string][]string{
		log + "  retry: {max_age: %s}":           {"168h", "7d", "P7D", "P1W", "P6DT23H59M60S"},
		log + "  sla: {max_age: %s}":             {"24h", "PT24H", "pt1440m", "P1D"},
		log + "relay: {grace: %s}":               {"500ms", "PT0.5S"},
		log + "relay: {max_bytes: %s}":           {"16000000", "16MB", "16M", "16 mb", "16000kB", "16_000_000"},
		log + "relay: {max_bytes_in_flight: %s}": {"1610612736", "1536Mi", "1536MiB", "1.5Gi"},
		log + "relay: {max_records: %s}":         {"9000", "9_000", "'${PORT}'"},
		log + "relay: {key_share: %s}":           {"unlimited", "Unlimited"},
		log + "log: {level: %s}":                 {"warn", "WARN"},
		log + "listen: %s":                       {"off", "OFF", "false"},
		log + "metrics: {sample_every: %s}":      {"off", "false"},
		log + "metrics: {event_types: %s}":       {"['$${TOPIC}', '$$${TOPIC}']", "'${NESTED}'"},
		log + "allow_remote: %s":                 {"true", "True", "yes", "ON"},
		log + "allow_remote: %s # disabled":      {"false", "False", "no", "off"},
		"  to: a\n  kafka:\n    brokers: %s":     {"['a:9092', 'b:9092']", "a:9092,b:9092", "${BROKERS}", "['${BROKERS}']"},
		"  to: https://h/x\n  http: %s":          {"{success: [200, 202], secrets: [{env: PASSWORD}]}", "{success: '200,202', secrets: {env: PASSWORD}}"},
		log + "x-a: &a {grace: 2s}\nx-b: &b {grace: 3s, name: &n r}\nrelay: %s": {
			"{grace: 2s, name: r}", "{grace: 2s, name: *n}", "\n  <<: *b\n  grace: 2s", "\n  grace: 2s\n  <<: *b", "\n  <<: [*a, *b]", "{<<: *a, name: r}",
		},
	} {
		want := settingsOf(t, minimal(fmt.Sprintf(format, spellings[0])))
		for _, spelling := range spellings {
			file := minimal(fmt.Sprintf(format, spelling))
			if !reflect.DeepEqual(settingsOf(t, file), want) { //nolint:govet // only an open pool would contain errors
				t.Errorf("%s differs from %s", spelling, spellings[0])
			}
			if err := check(file); err != nil {
				t.Errorf("%s: %v", spelling, err)
			}
		}
	}
}

func TestEncodings(t *testing.T) {
	file := minimal("  log: {}\n# comment\nrelay:\n  name: >-\n    주문\n    relay\n")
	inUTF16 := func(order binary.ByteOrder) string {
		data, err := binary.Append(nil, order, utf16.Encode([]rune("\ufeff"+file)))
		if err != nil {
			t.Fatal(err)
		}
		return string(data)
	}
	for _, encoded := range []string{"\ufeff" + file, strings.ReplaceAll(file, "\n", "\r\n"), inUTF16(binary.LittleEndian), inUTF16(binary.BigEndian), "# caf\xe9\n" + file} {
		if got := settingsOf(t, encoded).Relay.Name; got != "주문 relay" {
			t.Errorf("%q: the name is %q", encoded, got)
		}
	}
}

func TestAliasedTableKeepsAllPendingValues(t *testing.T) {
	c := settingsOf(t, `
sources:
- {name: a, sqlite: {path: a}, table: &table {name: t, status: {pending: [NEW, RETRY]}}}
- {name: b, sqlite: {path: b}, table: *table}
destinations: [{name: a, source: a, log: {}}, {name: b, source: b, log: {}}]`)
	if got := c.Sources[1].Table.AlsoPending; !reflect.DeepEqual(got, []string{"RETRY"}) {
		t.Errorf("the second table also reads %v", got)
	}
}

func TestRefusedSpellings(t *testing.T) {
	nested := "x-0: &a0 [x, x]\n"
	for i := range 60 {
		nested += fmt.Sprintf("x-%[1]d: &a%[1]d [*a%[2]d, *a%[2]d]\n", i+1, i)
	}
	for _, test := range [][2]string{
		{nested, "aliases expand to more than 10000 values or 256KiB"},
		{"x-a: &a " + strings.Repeat("x", 100000) + "\nx-b: [*a, *a, *a]", "f:2: aliases expand"},
		{"listen:\u00a0off\nlog: {}", "non-breaking"},
		{"l\x00o\x00g\x00:\x00", "f:1: the file is not UTF-8, or UTF-16 with a byte order mark"},
		{"x-a: &a [*a]", "the alias refers to no earlier value"},
		{"x-a: &a 1\nlog:\n  <<: *a", "f:3: the merge key << requires a map"},
		{"relay: {grace: PT}", "expected a duration"},
		{"relay: {grace: P99999999W}", "expected a duration"},
		{"relay: {max_bytes: 99999999999TB}", "too large"},
		{"admin: {mask: {fields: '${EMPTY}'}}", "fields: is empty: the environment variable EMPTY has no value"},
		{minimal("  kafka: {brokers: 'u:hun,ter@h:1'}"), "brokers[0]: must not contain credentials"},
		{"sources: [{name: a, table: {name: t}, mysql: {dsn: 'jdbc:mysql://h/d?serverTimezone=Asia/Seoul'}}]", "set table.timestamp_zone if"},
	} {
		if _, err := Parse("f", []byte(test[0]), environment); err == nil || !strings.Contains(err.Error(), test[1]) {
			t.Errorf("%.80s: got %v, want %s", test[0], err, test[1])
		}
	}
}

func TestJDBCURLWithTLSBlock(t *testing.T) {
	file := "sources: [{name: a, mysql: {tls: {}, dsn: 'jdbc:mysql://h/d?user=u&password=hun%40ter&useSSL=true'}}]\ndestinations: [{name: d, log: {}}]"
	c, err := Parse("f", []byte(file), environment)
	if err != nil {
		t.Fatal(err)
	}
	if got := c.Sources[0].MySQL.EffectiveDSN(); got != "mysql://u:hun%40ter@h/d?ssl-mode=VERIFY_IDENTITY" {
		t.Errorf("the DSN is %s", got)
	}
	if got := c.Redact("hun@ter"); got != Redacted {
		t.Errorf("the password is shown as %s", got)
	}
}

func TestExplainRedactsSingleSecretOfList(t *testing.T) {
	settings, err := Explain("f", []byte(minimal("  to: https://h/x\n  http: {secrets: ab}\n")), environment)
	if err != nil {
		t.Fatal(err)
	}
	if text := fmt.Sprint(settings); !strings.Contains(text, "http.secrets "+Redacted) {
		t.Error(text)
	}
}

func TestEitherZoneKeyAnswersAJDBCURL(t *testing.T) {
	for _, key := range []string{"zone: UTC", "timestamp_zone: {zone: Asia/Seoul, columns: [made]}"} {
		text := "sources: [{name: a, table: {name: t, payload: body, created_at: made, " + key + "}, mysql: {dsn: 'jdbc:mysql://h/d?serverTimezone=Asia/Seoul'}}]\n" +
			"destinations: [{name: d, log: {}, from: earliest}]"
		if _, err := Parse("f", []byte(text), environment); err != nil {
			t.Errorf("%s: %v", key, err)
		}
	}
}

func TestAliasedTableKeepsItsAnswers(t *testing.T) {
	c := settingsOf(t, `
sources:
- {name: a, sqlite: {path: a}, table: &table {name: t, key: (none)}}
- {name: b, sqlite: {path: b}, table: *table}
destinations: [{name: a, source: a, log: {}}, {name: b, source: b, log: {}}]`)
	if got := c.Sources[1].Table.Key; got != "" {
		t.Errorf("the second table reads its key from the column %s", got)
	}
}
