package setup

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/config"
)

type configExplainCmd struct {
	File       string `name:"config" short:"c" env:"OUTRIDER_CONFIG" required:"" placeholder:"FILE" help:"The configuration file."`
	Key        string `arg:"" optional:"" help:"Only this key or block, such as lease_ttl or sources[0].retention."`
	NoDefaults bool   `help:"Show only the keys that the file sets."`
}

func (*configExplainCmd) Help() string {
	return "Secrets are redacted. Variables are read from this command's environment, which can differ from that of a running relay."
}

// SettingsView is the result of config explain.
type SettingsView struct {
	File     string           `json:"file"`
	Settings []config.Setting `json:"settings"`
}

func (c *configExplainCmd) Run(a *command.Invocation) (*output.Result, error) {
	data, err := config.Read(c.File)
	if err != nil {
		return nil, err
	}
	settings, err := config.Explain(c.File, data, os.LookupEnv)
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(settings, c.selects) {
		return nil, outrider.WithHint(command.Usagef("the configuration has no key %q", c.Key), "to list all keys: outrider config explain -c "+output.Quote(c.File))
	}
	view := SettingsView{c.File, slices.DeleteFunc(settings, func(s config.Setting) bool {
		return !c.selects(s) || c.NoDefaults && s.Origin == config.FromDefault
	})}
	return a.Result(view, view.write, ""), nil
}

var keyIndex = regexp.MustCompile(`\[\d+\]`)

// selects matches whole parts of a key, with or without list indexes.
func (c *configExplainCmd) selects(s config.Setting) bool {
	wanted, key := "."+strings.ToLower(strings.TrimSpace(c.Key)), "."+s.Key+"."
	return wanted == "." || strings.Contains(key, wanted+".") || strings.Contains(key, wanted+"[") ||
		strings.Contains(keyIndex.ReplaceAllString(key, ""), wanted+".")
}

func (v SettingsView) write(w io.Writer) {
	rows := [][]string{{"KEY", "VALUE", "ORIGIN"}}
	for _, s := range v.Settings {
		value := cmp.Or(s.Value, `""`)
		if s.Meaning != "" {
			value = "(" + s.Meaning + ")"
		}
		rows = append(rows, []string{s.Key, output.Line(value, 200), output.Line(v.origin(s), 1000)})
	}
	output.Table(w, rows...)
}

func (v SettingsView) origin(s config.Setting) string {
	place := fmt.Sprintf("%s:%d", v.File, s.Line)
	if len(s.UnsetVariables) > 0 {
		place += ", not set: " + strings.Join(s.UnsetVariables, ", ")
	}
	switch s.Origin {
	case config.FromDefault:
		return "default"
	case config.FromEnvironment:
		return "environment " + strings.Join(s.Variables, ", ") + " (" + place + ")"
	case config.FromSecretFile:
		return "file " + s.SecretFile + " (" + place + ")"
	}
	return place
}
