package inspect

import (
	"fmt"
	"io"

	"github.com/dustin/go-humanize"

	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/ops"
)

func writeCapture(w io.Writer, c *ops.CaptureStatus) {
	if c == nil {
		return
	}
	fmt.Fprintf(w, "%s capture of %s: %s", c.Mode, output.Printable(c.Table), c.State)
	if s := c.Slot; s != nil {
		if c.State == "active" {
			fmt.Fprintf(w, " in relay %s", output.Line(s.Owner, 80))
		}
		fmt.Fprintf(w, "; lag %s (%s), slot %s retains %s of WAL", output.Age(output.Duration(s.LagSeconds)),
			humanize.IBytes(uint64(s.LagBytes)), output.Printable(s.Name), humanize.IBytes(uint64(s.RetainedWALBytes)))
	}
	fmt.Fprintln(w)
}
