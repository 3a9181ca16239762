package setup

import (
	"io"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/config"
)

type configSchemaCmd struct{}

func (configSchemaCmd) Help() string {
	return "Save the output as outrider.schema.json, and begin the configuration file with `# yaml-language-server: $schema=outrider.schema.json`."
}

func (configSchemaCmd) Run(a *command.Invocation) (*output.Result, error) {
	_, err := io.WriteString(a.Out, config.JSONSchema)
	return nil, err
}
