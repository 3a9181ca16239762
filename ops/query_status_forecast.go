package ops

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/outrider-dev/outrider/internal/text/words"
)

// Forecast names the largest type whose last queued task is expected to start after its SLA, as in
// "the last Sms task starts in about 14m33s, and its SLA is 5m". It is empty if there is none.
func (o Overview) Forecast() string {
	limits := map[string]float64{}
	for _, age := range o.SLA.Ages {
		limits[age.Type] = age.MaxAgeSeconds
	}
	for _, d := range o.Status.Destinations {
		for _, t := range d.QueuedTypes {
			limit := cmp.Or(limits[t.Type], limits[""])
			if t.EndSeconds == nil || t.Accuracy == atMost || limit == 0 || *t.EndSeconds <= limit {
				continue
			}
			name := strings.TrimSpace(fmt.Sprintf("%.100s task", t.Type))
			return fmt.Sprintf("the last %s starts %s, and its SLA is %s", name, t.Outlook(), words.Setting(secondsToDuration(limit)))
		}
	}
	return ""
}
