package layout

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/outrider-dev/outrider/internal/testkit/doctest"
)

func TestChartIsSelfContained(t *testing.T) {
	t.Parallel()
	const chart, alerts = "deploy/helm/outrider", "deploy/prometheus/alerts.yaml"
	err := fs.WalkDir(os.DirFS(filepath.Join(root, chart)), ".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type()&fs.ModeSymlink != 0 {
			t.Errorf("%s is a link, which breaks in a copy of the chart", path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if doctest.Read(t, chart+"/files/alerts.yaml").Text != doctest.Read(t, alerts).Text {
		t.Errorf("the chart's alerts are out of date; run: cp %s %s/files/", alerts, chart)
	}
}
