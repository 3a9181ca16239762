package cli

import (
	"cmp"
	"fmt"
	"io"
	"runtime"

	"github.com/alecthomas/kong"

	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/buildinfo"
)

type versionCmd struct{}

// versionFlag is the same as a flag, as people try it.
type versionFlag bool

func (versionFlag) BeforeReset(k *kong.Kong, a *command.Invocation) error {
	r, err := versionCmd{}.Run(a)
	if err = cmp.Or(err, a.Print(r)); err == nil {
		k.Exit(command.ExitOK)
	}
	return err
}

func (versionCmd) Run(a *command.Invocation) (*output.Result, error) {
	view := struct {
		Version string `json:"version"`
		Go      string `json:"go"`
		System  string `json:"system"`
	}{buildinfo.Version(), runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH}
	return a.Result(view, func(w io.Writer) {
		fmt.Fprintf(w, "outrider %s, %s, %s\n", view.Version, view.Go, view.System)
	}, "outrider demo"), nil
}
