//go:build unix

package archive

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/outrider-dev/outrider/archive/parquetfile"
)

func TestUpgradeByRootKeepsTheOwner(t *testing.T) {
	t.Parallel()
	const relayUser = 65532
	parent := t.TempDir()
	a, err := NewDir(parent, Config{Source: "shop", Parquet: parquetfile.Codec{}})
	check(t, err)
	addReleased(t, a)
	dir := filepath.Join(parent, "shop")
	if err := os.Chown(dir, relayUser, relayUser); err != nil || os.Geteuid() != 0 {
		t.Skipf("only root can write as another user: %v", err)
	}
	_, err = upgradeAll(t, a)
	check(t, err)
	expectParquetFiles(t, a, releasedName)
	check(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil && info.Sys().(*syscall.Stat_t).Uid != relayUser {
			t.Errorf("%s does not belong to the owner of the archives", path)
		}
		return err
	}))
}
