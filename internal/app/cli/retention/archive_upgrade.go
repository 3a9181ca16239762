package retention

import (
	"fmt"
	"io"

	"github.com/outrider-dev/outrider/archive"
	"github.com/outrider-dev/outrider/internal/app/cli/command"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
)

type archiveUpgradeCmd struct {
	archiveFlags
	Names []string `arg:"" optional:"" name:"name" help:"Archives to upgrade."`
	All   bool     `help:"Upgrade all archives of the source."`
}

func (*archiveUpgradeCmd) Help() string {
	return "Each original file is deleted after its replacement was verified. Upgrade all relays first; see docs/guides/upgrading.md. " +
		"Other formats are not changed. If the command is interrupted, run it again."
}

func (c *archiveUpgradeCmd) Run(t *selection.Table) (*output.Result, error) {
	if c.All == (len(c.Names) > 0) {
		return nil, command.Usagef("specify either archive names or --all")
	}
	return withArchives(t, c.Names, func(s archiveSelection) (*output.Result, error) {
		if err := s.requireAny(); err != nil {
			return nil, err
		}
		upgraded := []string{}
		err := s.Upgrade(t.Ctx, s.names, func(name string) {
			if upgraded = append(upgraded, name); !t.JSON {
				t.Say("upgraded %s", name)
			}
		})
		if err != nil {
			return nil, err
		}
		return t.Result(map[string][]string{"upgraded": upgraded}, func(w io.Writer) {
			fmt.Fprintf(w, "upgraded %s\n", output.Plural(len(upgraded), "archive", "archives"))
		}, "outrider archive verify"+t.HintFlags), nil
	})
}

// warnOfQueryResults reports how the directory of the Parquet files differs from the archives.
func (s archiveSelection) warnOfQueryResults(t *selection.Table, views []ArchiveView) {
	outside := 0
	for _, v := range views {
		if v.Format == string(archive.Parquet) && v.Version == 1 {
			outside++
		}
	}
	if outside > 0 {
		t.Say("warning: queries of the directory parquet/ miss %s of an earlier release; after upgrading all relays, run: outrider archive upgrade --all%s",
			output.Plural(outside, "Parquet archive", "Parquet archives"), t.HintFlags)
	}
	stray, err := s.StrayFiles(t.Ctx)
	if err != nil {
		t.Say("warning: files without a manifest cannot be detected: %s", output.Line(t.Redact(err.Error()), 500))
	}
	for _, file := range stray {
		t.Say("warning: %s has no manifest, but queries of its directory read it; see docs/reference/archive-format.md#maintenance", output.Line(file, 200))
	}
}
