package cli

import (
	"fmt"

	"github.com/alecthomas/kong"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/completion"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
)

type completionCmd struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"One of bash, zsh and fish."`
}

func (*completionCmd) Help() string {
	return "In bash and zsh, load it with `eval \"$(outrider completion SHELL)\"`. In fish, pipe it to `source`."
}

func (c *completionCmd) Run(a *command.Invocation) (*output.Result, error) {
	script, err := completion.Script(c.Shell)
	if err != nil {
		return nil, err
	}
	_, err = a.Out.Write(script)
	return nil, err
}

// completeCmd prints the candidates for the completion scripts.
type completeCmd struct {
	Words []string `arg:"" optional:"" sep:"none"`
}

func (c *completeCmd) complete(a *command.Invocation, k *kong.Context) error {
	for _, candidate := range completion.Candidates(k.Model.Node, c.Words) {
		fmt.Fprintf(a.Out, "%s\t%s\n", candidate.Word, candidate.Help)
	}
	return nil
}
