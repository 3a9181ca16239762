//go:build !unix

package embedded

import "io/fs"

// isPrivate relies on Windows giving each user a temporary directory.
func isPrivate(fs.FileInfo) bool { return true }
