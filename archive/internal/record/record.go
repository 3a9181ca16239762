// Package record has what package archive shares with its optional parts: the stored form of an
// event's fields and times, and two errors.
package record

import (
	"errors"

	"github.com/outrider-dev/outrider"
)

// Package archive exports and documents these errors.
var (
	ErrConfig  = errors.New("invalid archive setting")
	ErrCorrupt = outrider.WithHint(errors.New("corrupt archive"), "check the storage, and replace the archive with a backup copy")
)
