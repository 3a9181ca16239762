//go:build unix

package private

import (
	"io/fs"
	"os"
	"syscall"
)

// isPrivate reports whether only this user has access to a file.
func isPrivate(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(stat.Uid) == os.Geteuid() && info.Mode().Perm()&0o077 == 0
}
