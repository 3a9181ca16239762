package private

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// Directory creates this user's directory in parent, unless it exists. Its path is the same at each start.
func Directory(parent string) (string, error) {
	dir := directoryIn(parent)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	return dir, checkDirectory(dir)
}

func directoryIn(parent string) string {
	return filepath.Join(parent, fmt.Sprint("outrider-", os.Geteuid()))
}

func checkDirectory(dir string) error {
	if info, err := os.Lstat(dir); err != nil || !info.IsDir() || !isPrivate(info) {
		return errors.Join(fmt.Errorf("%s is not a directory that only this user can access", dir), err)
	}
	return nil
}
