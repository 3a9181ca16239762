package messages

import (
	"strings"

	"github.com/outrider-dev/outrider/internal/sinkkit/readback"
	"github.com/outrider-dev/outrider/sink"
)

// The values of the setting that Keys.Format names.
const (
	plain      = "headers"
	binary     = "cloudevents"
	structured = "cloudevents-json"
)

// formatOf recognizes the two modes of CloudEvents by their headers.
func formatOf(m readback.Message) string {
	if h, _ := header(&m, "content-type"); strings.HasPrefix(h.Value, sink.CloudEventsJSON) {
		return structured
	}
	if _, ok := header(&m, "ce_specversion"); ok {
		return binary
	}
	return plain
}
