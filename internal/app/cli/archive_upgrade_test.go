package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestArchiveUpgradeEndsWarning(t *testing.T) {
	t.Parallel()
	file := archiveConfig(t, "sqlite", "sqlite:missing.db", "{dir: archives, format: parquet}")
	dir := filepath.Join(filepath.Dir(file), "archives", "shop")
	if err := os.CopyFS(dir, os.DirFS("../../../archive/testdata/v1/parquet")); err != nil {
		t.Fatal(err)
	}
	interrupted := archivePayload(t, file, nil)
	if err := os.Remove(filepath.Join(dir, interrupted+".manifest.json")); err != nil {
		t.Fatal(err)
	}
	verify := func(wantAdvice bool) {
		t.Helper()
		code, said := tell(t, "archive", "verify", "-c", file)
		if code != exitOK || strings.Contains(said, "archive upgrade --all -c") != wantAdvice || !strings.Contains(said, interrupted+".parquet has no manifest") {
			t.Errorf("verify: exit %d: %s", code, said)
		}
	}
	verify(true)
	wantFailure(t, exitUsage, "--all", "archive", "upgrade", "-c", file)
	wantFailure(t, exitFailed, "no such archive", "archive", "upgrade", interrupted, "-c", file)
	for _, want := range []string{"upgraded 1 archive", "upgraded 0 archives"} {
		if said := mustRun(t, "archive", "upgrade", "--all", "-c", file); !strings.Contains(said, want) {
			t.Errorf("want %q, got %s", want, said)
		}
	}
	verify(false)
}
