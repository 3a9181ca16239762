package console

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/internal/opskit/filter"
	"github.com/outrider-dev/outrider/internal/text/words"
	"github.com/outrider-dev/outrider/ops"
)

const previewTemplate, previewPath = "preview", "/operations/preview"

// An operation is composed, previewed and then started with the preview's token.
var (
	composePage = page{Title: "New operation", Section: "/operations", template: "compose", load: from(loadDraft)}
	previewPage = page{Title: "Preview", Section: "/operations", template: previewTemplate, load: from(loadPreview)}
)

type draft struct {
	Verb, Payload string
	Destinations  []ops.DestinationStatus
}

func loadDraft(ctx context.Context, v *view) (draft, error) {
	verb, err := ops.ParseVerb(cmp.Or(v.Param("verb"), string(ops.VerbRedrive)))
	status, statusErr := loadStatus(ctx, v)
	d := draft{string(verb), v.Params.Get("payload"), status.Destinations}
	if verb == ops.VerbEdit && v.Param("token") != "" { // the user has returned from the preview
		edit, err := v.service.OperationPayload(ctx, ops.OperationRequest{ID: v.Param("token")})
		if p := (ops.Mask{}).Preview(edit.Payload, ops.PreviewBytes); !p.Truncated {
			d.Payload = p.Text
		}
		return d, err
	}
	if verb != ops.VerbEdit || v.Param("id") == "" {
		return d, cmp.Or(err, statusErr)
	}
	details, err := v.service.Event(ctx, ops.EventRequest{ID: v.Param("id")})
	for _, e := range details.Events {
		if e.Row == v.Param("id") && !e.Payload.Truncated {
			d.Payload = editableText(e.Payload)
		}
	}
	return d, err
}

// editableText unescapes only valid JSON, whose value that does not change.
func editableText(p ops.Payload) string {
	if json.Valid([]byte(p.Text)) {
		return words.Unescape(p.Text)
	}
	return p.Text
}

type confirmation struct {
	ops.Preview
	Policy  ops.OperationPolicy
	Payload *ops.Payload // of an edit
	Started bool         // the token has been used
}

// VerbName returns the verb as the buttons of the lists name it.
func (c confirmation) VerbName(v *view) string {
	switch {
	case c.Verb == ops.VerbDiscard && (v.Tasks || c.Queued):
		return "cancel"
	case c.Queued:
		return v.Term("send", "run")
	}
	return string(c.Verb)
}

// ComposeURL returns the address of the form, filled in with this selection.
func (c confirmation) ComposeURL(v *view) string {
	pairs := []string{
		"verb", string(c.Verb), "where", c.Where, "target", c.Target, "archive", strings.Join(c.Archives, " "),
		"all", v.Param("all"), "validate", v.Param("validate"),
	}
	if c.FromArchive {
		pairs = append(pairs, "from_archive", "on")
	}
	if c.Verb == ops.VerbEdit {
		pairs = append(pairs, "token", c.Token)
	}
	return v.URL("/operations/new", pairs...)
}

// Subcommand returns the command that starts the operation.
func (c confirmation) Subcommand() string {
	if c.Verb == ops.VerbEdit || c.Verb == ops.VerbReroute {
		return string(ops.VerbRedrive)
	}
	return string(c.Verb)
}

func newConfirmation(ctx context.Context, v *view, p ops.Preview) (confirmation, error) {
	policy, err := v.service.OperationPolicy(ctx)
	return confirmation{Preview: p, Policy: policy, Payload: editedPayload(ctx, v, p.Verb, p.Token)}, err
}

// loadPreview restores a preview after a start that failed, a sign-in or a step back in the browser.
func loadPreview(ctx context.Context, v *view) (confirmation, error) {
	op, err := v.service.GetOperation(ctx, ops.OperationRequest{ID: v.Param("token")})
	if err != nil {
		return confirmation{}, err
	}
	p := ops.Preview{Token: op.ID, Verb: op.Verb, Selection: op.Selection, Rate: op.Rate}
	if err := v.service.CheckApproval(ctx, v.Caller.Actor(), &p); err != nil {
		return confirmation{}, err
	}
	c, err := newConfirmation(ctx, v, p)
	c.Started = !op.StartedAt.IsZero()
	return c, err
}

func preview(ctx context.Context, v *view) (string, error) {
	narrowToChecked(v)
	request := ops.PreviewRequest{
		Verb: ops.Verb(v.Param("verb")), Where: v.Param("where"), Destination: v.Param("destination"), Target: v.Param("target"),
		All: v.Param("all") != "", FromArchive: v.Param("from_archive") != "", Validate: v.Param("validate") != "",
	}
	for name := range strings.FieldsSeq(v.Param("archive")) {
		if request.Archives = append(request.Archives, name); len(request.Archives) > ops.MaxOperationIDs {
			break // Preview refuses the list
		}
	}
	// Browsers submit the line breaks of a text area as CRLF.
	if payload := cmp.Or(v.Params.Get("file"), strings.ReplaceAll(v.Params.Get("payload"), "\r\n", "\n")); payload != "" {
		request.Payload = []byte(payload)
	}
	p, err := v.service.Preview(ctx, v.Caller.Actor(), request)
	if err != nil {
		return "", err
	}
	c, err := newConfirmation(ctx, v, p)
	if err == nil {
		v.page, v.Data = previewPage, c
	}
	return "", err
}

// narrowToChecked replaces the filter with the checked rows, if there are any.
// Each check box is named "row:" and its destination.
func narrowToChecked(v *view) {
	var rows, destinations, pairs []string
	for _, name := range slices.Sorted(maps.Keys(v.Params)) {
		if destination, ok := strings.CutPrefix(name, "row:"); ok {
			destinations = append(destinations, destination)
			for _, row := range v.Params[name] {
				rows, pairs = append(rows, filter.Quote(row)), append(pairs, filter.Quote(destination+"/"+row))
			}
		}
	}
	if len(rows) == 0 {
		return
	}
	where := "row:" + strings.Join(rows, ",")
	if len(ops.QueuedVerbs(v.Param("where"), v.Tasks)) > 0 { // such rows are eligible only if the filter names their states
		where = v.Param("where") + " " + where
	}
	if len(destinations) > 1 {
		where += " destination_row:" + strings.Join(pairs, ",")
	} else {
		v.Params.Set("destination", destinations[0])
	}
	v.Params.Set("where", where)
}

func start(ctx context.Context, v *view) (string, error) {
	perSecond, rateErr := v.number("rate")
	canary, canaryErr := v.number("canary")
	percent, percentErr := v.number("max-failure-percent")
	if err := cmp.Or(rateErr, canaryErr, percentErr); err != nil {
		return "", err
	}
	op, err := v.service.StartOperation(ctx, v.Caller.Actor(), ops.StartRequest{
		Token: v.Param("token"), Reason: v.Param("reason"), Ticket: v.Param("ticket"),
		Rate: perSecond, Canary: int(canary), MaxFailureShare: percent / 100,
	})
	return v.OperationURL(op.ID), err
}
