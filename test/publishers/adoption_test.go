package publishers

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml"

	"github.com/outrider-dev/outrider/internal/testkit/patient"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
)

// mapping is a configuration file with one source and one destination.
type mapping struct {
	shop *shop
	text string
}

// settings maps keys, as --verify names them, to YAML values. An empty value removes the key.
type settings map[string]string

// outrider runs a command, and returns its standard output and exit status.
func (s *shop) outrider(args ...string) (string, int) {
	s.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(s.Context(), s.binary, args...)
	cmd.Env, cmd.Stderr = s.environment(), &stderr
	stdout, err := cmd.Output()
	if err != nil && len(stdout) == 0 {
		s.Fatalf("%s: %v\n%s", cmd, err, stderr.String())
	}
	return string(stdout), cmd.ProcessState.ExitCode()
}

// adopt runs adopt, and answers its questions. It fails if one has no answer.
func (s *shop) adopt(table string, answers settings, args ...string) mapping {
	s.Helper()
	args = append([]string{"adopt", "--table", table, "--to", "kafka://" + testdb.Kafka(s.T)}, args...)
	text, _ := s.outrider(args...)
	s.Logf("adopt:\n%s", text)
	output, _ := s.outrider(append(args, "-o", "json")...)
	var report struct{ Questions []struct{ Key string } }
	s.must(json.Unmarshal([]byte(output), &report))
	given := settings{}
	for _, q := range report.Questions {
		key := "table." + q.Key
		answer, known := answers[key]
		if !known {
			s.Fatalf("adopt asked for %s", key)
		}
		given[key] = answer
	}
	return mapping{s, text + "listen: 127.0.0.1:0\n"}.with(given)
}

// with returns an edited copy.
func (m mapping) with(changes settings) mapping {
	m.shop.Helper()
	var file struct {
		Sources, Destinations []map[string]any
		Listen                string
	}
	m.shop.must(yaml.Unmarshal([]byte(m.text), &file))
	for path, text := range changes {
		block, names := file.Destinations[0], strings.Split(path, ".")
		if names[0] == "table" {
			block = file.Sources[0]
		}
		for ; len(names) > 1; names = names[1:] {
			inner, ok := block[names[0]].(map[string]any)
			if !ok {
				m.shop.Fatalf("the configuration has no block for %s", path)
			}
			block = inner
		}
		var value any
		m.shop.must(yaml.Unmarshal([]byte(text), &value))
		switch list, _ := block[names[0]].([]any); {
		case text == "":
			delete(block, names[0])
		case names[0] == "header_columns":
			block[names[0]] = append(list, value)
		default:
			block[names[0]] = value
		}
	}
	text, err := yaml.Marshal(file)
	m.shop.must(err)
	return mapping{m.shop, string(text)}
}

func (m mapping) file() string {
	m.shop.Helper()
	name := filepath.Join(m.shop.TempDir(), "outrider.yaml")
	m.shop.must(os.WriteFile(name, []byte(patient.YAML(m.text)), 0o600))
	return name
}

// verification is the result of adopt --verify.
type verification struct {
	Counts      struct{ Messages int }
	Differences []struct{ Name, Key, Value, Advice string }

	status int
	output string
}

func (m mapping) compare() verification { return m.compareRows(60) }

func (m mapping) compareRows(rows int) (v verification) {
	s := m.shop
	s.Helper()
	v.output, v.status = s.outrider("adopt", "--verify", "-c", m.file(), "--rows", strconv.Itoa(rows), "--patience", "10s", "-o", "json")
	s.must(json.Unmarshal([]byte(v.output), &v))
	s.Logf("verify: status %d, %d messages, %v", v.status, v.Counts.Messages, v.Differences)
	return v
}

// verify expects exactly the differences in want, each as "NAME KEY".
func (m mapping) verify(want ...string) {
	m.shop.Helper()
	v := m.compare()
	var got []string
	for _, d := range v.Differences {
		got = append(got, d.Name+" "+d.Key)
	}
	if !slices.Equal(got, want) || v.status != min(len(want), 1) || v.Counts.Messages == 0 {
		m.shop.Errorf("got status %d and %q, want %q\n%s", v.status, got, want, v.output)
	}
}

// corrected returns a copy with the changes that --verify suggests.
func (m mapping) corrected() mapping {
	m.shop.Helper()
	for _, d := range m.compare().Differences {
		changes := settings{d.Key: d.Value}
		if _, key, found := strings.Cut(d.Advice, "also remove "); found {
			changes[key] = ""
		}
		m = m.with(changes)
	}
	return m
}

func (m mapping) migrate() {
	m.shop.Helper()
	if output, status := m.shop.outrider("migrate", "up", "-c", m.file()); status != 0 {
		m.shop.Fatal(output)
	}
}

func (m mapping) run() process { return m.shop.start(m.shop.binary, "run", "-c", m.file()) }
