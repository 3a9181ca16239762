package cli

import (
	"cmp"
	"fmt"
	"io"
	"runtime"

	"github.com/alecthomas/kong"

	"github.com/outrider-dev/outrider/internal/buildinfo"
)

type versionCmd struct{}

// versionFlag is the same as a flag, as people try it.
type versionFlag bool

func (versionFlag) BeforeReset(k *kong.Kong, a *app) error {
	r, err := versionCmd{}.Run(a)
	if err = cmp.Or(err, a.print(r)); err == nil {
		k.Exit(exitOK)
	}
	return err
}

func (versionCmd) Run(a *app) (*result, error) {
	view := struct {
		Version string `json:"version"`
		Go      string `json:"go"`
		System  string `json:"system"`
	}{buildinfo.Version(), runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH}
	return a.result(view, func(w io.Writer) {
		fmt.Fprintf(w, "outrider %s, %s, %s\n", view.Version, view.Go, view.System)
	}, "outrider demo"), nil
}
