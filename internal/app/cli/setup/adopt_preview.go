package setup

import (
	"cmp"
	"database/sql"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt"
	"github.com/outrider-dev/outrider/internal/app/cli/output"
	"github.com/outrider-dev/outrider/internal/app/cli/selection"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/drivers"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/rowstore"
)

// AdoptPreview is the result of adopt --preview.
type AdoptPreview struct {
	Send         int64 `json:"send"`
	Due          int64 `json:"due"`
	Later        int64 `json:"later"`
	LeftAlone    int64 `json:"left_alone"`
	Delivered    int64 `json:"delivered"`
	Failed       int64 `json:"failed"`
	Excluded     int64 `json:"excluded"`
	Expired      int64 `json:"expired,omitempty"`
	Claimed      int64 `json:"claimed"`
	Unrecognized int64 `json:"unrecognized"`

	Messages []previewMessage `json:"messages"`
	Notes    []string         `json:"notes,omitempty"`
	Findings []adopt.Finding  `json:"findings"`

	claimsExpire bool
}

type previewMessage struct {
	Row           string            `json:"row"`
	ID            string            `json:"id,omitempty"`
	Topic         string            `json:"topic"`
	Key           string            `json:"key"`
	Type          string            `json:"type"`
	Headers       map[string]string `json:"headers,omitempty"`
	Payload       *string           `json:"payload,omitempty"`
	PayloadBase64 []byte            `json:"payload_base64,omitempty"`
	// Problem says why the row would not be sent.
	Problem string `json:"problem,omitempty"`
}

func (c *Adopt) preview(t *selection.Table, db *sql.DB, src config.Source, r *adopt.Report, section config.Section, provisional []string) (*output.Result, error) {
	if questions := r.Questions(); len(questions) > 0 {
		return nil, outrider.WithHint(fmt.Errorf("cannot preview an incomplete mapping: %s is required: %s", questions[0].Key, output.Line(questions[0].Text+" "+strings.Join(questions[0].Evidence, "; "), 500)),
			"run adopt without --preview, complete the file, and preview it with -c FILE")
	}
	d, err := c.previewDestination(t, src, r, section)
	if err != nil {
		return nil, err
	}
	p, err := rowstore.PreviewTable(t.Ctx, db, src.Dialect(), r.Present(), c.Limit)
	if err != nil {
		return nil, drivers.Explain(err)
	}
	view := AdoptPreview{
		Send: p.Due + p.Later, Due: p.Due, Later: p.Later, Claimed: p.Claimed, Unrecognized: p.Unrecognized,
		LeftAlone: p.Delivered + p.Failed + p.Excluded + p.Expired, Delivered: p.Delivered, Failed: p.Failed, Excluded: p.Excluded, Expired: p.Expired,
		Messages: []previewMessage{}, Findings: append([]adopt.Finding{}, r.Finding...), claimsExpire: r.Table.ClaimedAt != "",
	}
	for _, row := range p.First {
		view.Messages = append(view.Messages, viewPreviewRow(row, d))
	}
	if len(provisional) > 0 {
		view.Notes = append(view.Notes, "The preview assumes these answers: "+adopt.Comment(strings.Join(provisional, "; "))+".")
	}
	if src.Table = &r.Table; src.UsesFrom() && d.From == "now" {
		view.Notes = append(view.Notes, "The counts assume from: earliest. With from: now, rows that exist at the first start are not sent.")
	}
	if src.Captured != nil {
		view.Notes = append(view.Notes, "The counts describe the initial snapshot. Once capture is installed, use outrider status.")
	}
	if d.Match.String() != "" {
		view.Notes = append(view.Notes, "The counts include rows that the destination's match excludes.")
	}
	return t.Result(view, func(w io.Writer) {
		view.write(w)
		writeFindings(w, r, "")
	}, ""), nil
}

// previewDestination returns that of --to, that of a configured mapping, or one for the rows' own targets.
func (c *Adopt) previewDestination(t *selection.Table, src config.Source, r *adopt.Report, section config.Section) (config.Destination, error) {
	if section.Destination.To != nil {
		return section.Destination, nil
	}
	if i := slices.IndexFunc(t.Config.Destinations, func(d config.Destination) bool { return d.Source == src.Name }); i >= 0 && r.Configured() {
		return t.Config.Destinations[i], nil
	}
	d := config.Destination{Log: &config.LogSink{}}
	if r.Target.Template() == "" {
		return d, nil
	}
	to, err := route.ParseTemplate(r.Target.Template())
	d.To = &to
	return d, err
}

func viewPreviewRow(row rowstore.PreviewRow, d config.Destination) previewMessage {
	rec := row.Record
	target := routed(d, &rec)
	m := previewMessage{Row: rec.Row, ID: rec.ID, Topic: target.To, Key: rec.Key, Type: rec.Type, Headers: rec.Headers}
	if !row.Large {
		m.Payload, m.PayloadBase64 = output.Payload(rec.Payload)
	}
	switch {
	case row.Err != nil:
		m.Problem = "would be marked FAILED: " + row.Err.Error()
	case target.Reason != "", target.Result == notMatched:
		m.Problem = "would " + target.text()
	}
	return m
}

func (m previewMessage) summary() string {
	switch {
	case m.Problem != "":
		return "(" + output.Line(m.Problem, 300) + ")"
	case m.Payload != nil:
		return output.Line(*m.Payload, 100)
	case m.PayloadBase64 != nil:
		return fmt.Sprintf("(%d bytes, not text)", len(m.PayloadBase64))
	}
	return "(over 1 MiB)"
}

func (v AdoptPreview) write(w io.Writer) {
	expired := ""
	if v.Expired > 0 {
		expired = fmt.Sprintf(", %d expired", v.Expired)
	}
	counts := [][]string{
		{"will be sent", fmt.Sprintf("%d (%d now, %d when due)", v.Send, v.Due, v.Later)},
		{"left alone", fmt.Sprintf("%d (%d delivered, %d failed, %d excluded%s)", v.LeftAlone, v.Delivered, v.Failed, v.Excluded, expired)},
		{"unrecognized", fmt.Sprint(v.Unrecognized)},
	}
	if fate := "sent only if claimed_at is older than stuck_after"; v.Claimed > 0 {
		if !v.claimsExpire {
			fate = "not sent, because the mapping has no claimed_at"
		}
		counts = append(counts, []string{"claimed", fmt.Sprintf("%d (%s)", v.Claimed, fate)})
	}
	output.Table(w, counts...)
	if len(v.Messages) > 0 {
		rows := [][]string{{"ROW", "TOPIC", "KEY", "TYPE", "PAYLOAD"}}
		for _, m := range v.Messages {
			rows = append(rows, []string{output.Line(m.Row, 80), cmp.Or(output.Line(m.Topic, 80), "-"), output.KeyText(m.Key, m.Key == ""), cmp.Or(output.Line(m.Type, 40), "-"), m.summary()})
		}
		fmt.Fprintln(w)
		output.Table(w, rows...)
	}
	fmt.Fprintf(w, "\n%s\n", strings.Join(append([]string{"Nothing was written or sent."}, v.Notes...), "\n"))
}
