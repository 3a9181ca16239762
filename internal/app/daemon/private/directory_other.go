//go:build !unix

package private

import "io/fs"

// isPrivate relies on Windows giving each user a temporary directory.
func isPrivate(fs.FileInfo) bool { return true }
