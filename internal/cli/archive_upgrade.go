package cli

import (
	"fmt"
	"io"

	"github.com/outrider-dev/outrider/archive"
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

func (c *archiveUpgradeCmd) Run(t *selectedTable) (*result, error) {
	if c.All == (len(c.Names) > 0) {
		return nil, usagef("specify either archive names or --all")
	}
	return withArchives(t, c.Names, func(s archiveSelection) (*result, error) {
		if err := s.requireAny(); err != nil {
			return nil, err
		}
		upgraded := []string{}
		err := s.Upgrade(t.ctx, s.names, func(name string) {
			if upgraded = append(upgraded, name); !t.json {
				t.say("upgraded %s", name)
			}
		})
		if err != nil {
			return nil, err
		}
		return t.result(map[string][]string{"upgraded": upgraded}, func(w io.Writer) {
			fmt.Fprintf(w, "upgraded %s\n", plural(len(upgraded), "archive", "archives"))
		}, "outrider archive verify"+t.hintFlags), nil
	})
}

// warnOfQueryResults reports how the directory of the Parquet files differs from the archives.
func (s archiveSelection) warnOfQueryResults(t *selectedTable, views []archiveView) {
	outside := 0
	for _, v := range views {
		if v.Format == string(archive.Parquet) && v.Version == 1 {
			outside++
		}
	}
	if outside > 0 {
		t.say("warning: queries of the directory parquet/ miss %s of an earlier release; after upgrading all relays, run: outrider archive upgrade --all%s",
			plural(outside, "Parquet archive", "Parquet archives"), t.hintFlags)
	}
	stray, err := s.StrayFiles(t.ctx)
	if err != nil {
		t.say("warning: files without a manifest cannot be detected: %s", line(t.redact(err.Error()), 500))
	}
	for _, file := range stray {
		t.say("warning: %s has no manifest, but queries of its directory read it; see docs/reference/archive-format.md#maintenance", line(file, 200))
	}
}
