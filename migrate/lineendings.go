package migrate

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"io/fs"
)

// readLF reads a file with LF line endings, whichever the checkout has.
func readLF(fsys fs.FS, name string) ([]byte, error) {
	text, err := fs.ReadFile(fsys, name)
	return bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), err
}

func checksumOf(text []byte) string {
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:])
}

// appliedWithCRLF reports whether a record is that of this migration with CRLF line endings.
// Releases up to 0.7.0 write such records if Git converted their source. Their fingerprints omit the views.
func (f file) appliedWithCRLF(a applied) bool {
	return a.checksum == checksumOf(bytes.ReplaceAll([]byte(f.up), []byte("\n"), []byte("\r\n")))
}
