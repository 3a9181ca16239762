//go:build unix

package config

import (
	"io/fs"
	"syscall"
)

// mayWrite does not open the file, because closing any descriptor of a SQLite database releases
// all locks that this process holds on it.
func mayWrite(file string) error {
	const writeOK = 2
	if err := syscall.Access(file, writeOK); err != nil {
		return &fs.PathError{Op: "access", Path: file, Err: err}
	}
	return nil
}
