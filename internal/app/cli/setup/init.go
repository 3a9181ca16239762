// Package setup has the commands that write and check a configuration: init, adopt, import, config, route, schema and access.
package setup

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
)

// Init is the command init.
type Init struct {
	File        string `name:"config" short:"c" default:"outrider.yaml" placeholder:"FILE" help:"File to create. Default: outrider.yaml."`
	DB          string `name:"db" env:"OUTRIDER_DB" placeholder:"DSN" help:"Database address: postgres://user@host:5432/name, mysql://user@host:3306/name or sqlite:path/to/file.db."`
	To          string `placeholder:"URL" help:"Destination, as for outrider dev, such as kafka://host:9092/topic. Default: log: (standard output)."`
	TaskURL     string `name:"task-url" placeholder:"URL" help:"Endpoint of the application that runs tasks. With it, --to has no default."`
	Source      string `default:"main" placeholder:"NAME" help:"Name of the new source. Default: main."`
	Destination string `default:"events" placeholder:"NAME" help:"Name of the new destination. Default: events."`
	selection.SchemaFlag
}

func (*Init) Help() string {
	return "Asks for the addresses that are missing. It connects to nothing and never overwrites a file. " +
		"Passwords are replaced with references to environment variables. Published events are kept for 7 days, and discarded events for 30."
}

// InitView is the result of init.
type InitView struct {
	File      string            `json:"file"`
	Variables []config.Variable `json:"variables"`
	Steps     []string          `json:"steps"`

	retention string
}

func (c *Init) Run(a *command.Invocation) (*output.Result, error) {
	if _, err := os.Lstat(c.File); err == nil { // before any question is asked
		return nil, explainCreation(c.File, fs.ErrExist)
	}
	if err := c.complete(a); err != nil {
		return nil, err
	}
	a.Redact = output.RedactArguments([]string{c.DB, c.File, "--to", c.To, "--task-url", c.TaskURL})
	text, variables, err := config.Starter(config.StarterOptions{File: c.File, DB: c.DB, Schema: c.Schema, To: c.To, TaskURL: c.TaskURL, Source: c.Source, Destination: c.Destination})
	if err != nil {
		return nil, command.AsUsage(err)
	}
	if err := createNewFile(c.File, text); err != nil {
		return nil, explainCreation(c.File, err)
	}
	view := InitView{File: c.File, Variables: variables, retention: "published events are deleted after 7 days, and discarded events after 30"}
	if c.TaskURL != "" {
		view.retention = "finished work is deleted after 7 days, and discarded work after 30"
	}
	for _, command := range []string{"migrate up", "doctor", "run"} {
		view.Steps = append(view.Steps, "outrider "+command+" -c "+output.Quote(c.File))
	}
	return a.Result(view, view.write, ""), nil
}

// complete asks for missing addresses. With a database address, it asks only on a terminal.
func (c *Init) complete(a *command.Invocation) error {
	input, isFile := a.In.(*os.File)
	prompting := !a.JSON && (c.DB == "" || isFile && term.IsTerminal(int(input.Fd())))
	answers := bufio.NewScanner(a.In)
	ask := func(value *string, question string) {
		if *value == "" && prompting {
			fmt.Fprint(a.Err, question+"\n> ")
			if prompting = answers.Scan(); !prompting {
				fmt.Fprintln(a.Err)
			}
			*value = answers.Text()
		}
		*value = trimAnswer(*value)
	}
	ask(&c.DB, "Database (postgres://user@host:5432/name, mysql://user@host:3306/name or sqlite:file.db)")
	if c.DB == "" {
		return command.Usagef("no database specified: use --db DSN")
	}
	if c.TaskURL != "" {
		return answers.Err()
	}
	ask(&c.To, "Destination (kafka://host:9092/topic, or an amqp, nats, redis, sqs, sns, pubsub or https URL; Enter for standard output)")
	c.To = cmp.Or(c.To, "log:")
	return answers.Err()
}

// trimAnswer removes the white space and quotes around a pasted value.
func trimAnswer(s string) string {
	s = strings.Trim(s, " \t\r\n\ufeff")
	if n := len(s); n >= 2 && s[0] == s[n-1] && (s[0] == '"' || s[0] == '\'') {
		return s[1 : n-1]
	}
	return s
}

func createNewFile(name string, text []byte) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, os.Remove(name))
	}
	return nil
}

func explainCreation(file string, err error) error {
	if errors.Is(err, fs.ErrExist) {
		return outrider.WithHint(fmt.Errorf("%q already exists and was not changed", file), "choose another name with -c FILE")
	}
	return outrider.WithHint(err, "check that the directory exists and is writable")
}

func (v InitView) write(w io.Writer) {
	fmt.Fprintf(w, "created %s\n%s\n\nnext steps:\n", output.Printable(v.File), v.retention)
	for _, variable := range v.Variables {
		fmt.Fprintf(w, "  export %s=...  # %s\n", variable.Name, variable.Purpose)
	}
	for _, step := range v.Steps {
		fmt.Fprintln(w, " ", output.Printable(step))
	}
}
