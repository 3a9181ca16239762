package slowapi

import (
	"fmt"
	"testing"

	"github.com/goccy/go-yaml"

	"github.com/outrider-dev/outrider/internal/testkit/doctest"
)

// Settings are the keys of a worker that the guide's section "A provider's limits" teaches.
type Settings struct {
	Name              string         `yaml:"name"`
	Concurrency       int            `yaml:"concurrency"`
	Rate              perMinute      `yaml:"rate,omitempty"`
	SharedConcurrency int            `yaml:"shared_concurrency,omitempty"`
	Cost              costSettings   `yaml:"cost,omitempty"`
	Types             []typeSettings `yaml:"types"`
}

type costSettings struct {
	Rate     perMinute `yaml:"rate"`
	Estimate float64   `yaml:"estimate"`
}

type typeSettings struct {
	Name      string    `yaml:"name"`
	GroupRate perMinute `yaml:"group_rate,omitempty"`
}

type settingsFile struct {
	Workers []Settings `yaml:"workers"`
}

func (r perMinute) String() string { return fmt.Sprintf("%.0f/m", float64(r)) }

func (r perMinute) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

func (r *perMinute) UnmarshalText(text []byte) error {
	_, err := fmt.Sscanf(string(text), "%f/m", (*float64)(r))
	return err
}

// GuideBlock returns a block of docs/guides/tasks.md.
func GuideBlock(t testing.TB, language, id string) string {
	t.Helper()
	for _, b := range doctest.Read(t, "docs/guides/tasks.md").Blocks(language) {
		if b.ID == id {
			return b.Code
		}
	}
	t.Fatalf("the guide has no block %s", id)
	return ""
}

func guideSettings(t testing.TB) Settings {
	t.Helper()
	var file settingsFile
	if err := yaml.Unmarshal([]byte(GuideBlock(t, "yaml", "provider-limits")), &file); err != nil {
		t.Fatal(err)
	}
	s := file.Workers[0]
	if s.Rate == 0 || s.SharedConcurrency == 0 || s.Cost.Rate == 0 || s.Cost.Estimate != meanTokens || s.Types[0].GroupRate == 0 {
		t.Fatalf("the guide must set each limit, with an estimate of %d: %+v", meanTokens, s)
	}
	return s
}

// YAML returns a configuration file.
func (s Settings) YAML() []byte {
	text, err := yaml.Marshal(settingsFile{[]Settings{s}})
	if err != nil {
		panic(err)
	}
	return text
}

// SpringArguments returns the settings as properties.
func (s Settings) SpringArguments() (args []string) {
	for key, value := range map[string]any{
		"concurrency": s.Concurrency, "rate": s.Rate, "shared-concurrency": s.SharedConcurrency,
		"cost.rate": s.Cost.Rate, "cost.estimate": s.Cost.Estimate, "types." + s.Types[0].Name + ".group-rate": s.Types[0].GroupRate,
	} {
		if text := fmt.Sprint(value); text != "0" && text != "0/m" {
			args = append(args, "--outrider.worker."+key+"="+text)
		}
	}
	return args
}
