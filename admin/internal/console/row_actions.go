package console

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/ops"
)

// outlastRetry has the codes of the reasons for which a row still waits after it has been made due.
var outlastRetry = []string{"limit_reached", "paused", "no_worker", "type_unserved", "no_relay", "no_lease", "breaker_open"}

func changeEvent(verb ops.Verb, m method[ops.ChangeRequest, ops.ChangeResult]) effect {
	return func(ctx context.Context, v *view) error {
		request := ops.ChangeRequest{ID: v.Param("subject"), Destination: v.Param("destination"), Reason: v.Param("reason")}
		switch result, err := m(v.service, ctx, v.Caller.Actor(), request); {
		case errors.Is(err, ops.ErrRefused) && v.loadOptions(ctx).NeedsApproval(verb): // the page has a button instead of the hint
			return web.NewProblem(http.StatusForbidden, err.Error(), "")
		case result.CancelRequested > 0:
			v.outcome = cancelRequested
			return err
		case err == nil && result.Changed == 0:
			return web.NewProblem(http.StatusConflict, "nothing changed, because the row is claimed, finished or already due", "go back to see its current state")
		default:
			return err
		}
	}
}

// describeRow returns the explanations of the deliveries that a retry or skip would change.
func describeRow(ctx context.Context, v *view, p *prompt) ([]ops.Explanation, error) {
	explained, err := loadExplanations(ctx, v, v.Param("subject"))
	covered := slices.DeleteFunc(slices.Clone(explained.Explanations), func(x ops.Explanation) bool {
		return v.Param("destination") != "" && x.Event.Destination != v.Param("destination")
	})
	for _, x := range covered {
		p.rows = append(p.rows, x.Event)
	}
	return covered, err
}

func describeRetry(ctx context.Context, v *view, p *prompt) error {
	covered, err := describeRow(ctx, v, p)
	for _, x := range covered {
		if note := x.Event.RedriveNote(); note != "" {
			p.Warnings = append(p.Warnings, note)
		}
		for _, reason := range remainingReasons(x) {
			p.Warnings = append(p.Warnings, "It will still wait. "+reason)
		}
	}
	return err
}

func describeSkip(ctx context.Context, v *view, p *prompt) error {
	status, err := loadStatus(ctx, v)
	if err != nil {
		return err
	}
	if status.DiscardWrites != "" {
		p.Effect = strings.TrimSuffix(p.Effect, " You can restore it later.") + " Note: " + status.DiscardWrites + "."
	}
	_, err = describeRow(ctx, v, p)
	return err
}

// reportRetry names what still holds a row that is now due.
func reportRetry(v *view, n *notice) {
	events, _ := v.Data.([]event)
	for _, e := range events {
		for _, d := range e.Deliveries {
			for _, reason := range remainingReasons(d.Explanation) {
				n.warn("It still waits. " + reason)
			}
		}
	}
}

func remainingReasons(x ops.Explanation) (texts []string) {
	for _, r := range x.Reasons {
		if slices.Contains(outlastRetry, r.Code) {
			texts = append(texts, sentence(r.Text))
		}
	}
	return texts
}
