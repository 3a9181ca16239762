package console

import (
	"context"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/admin/access"
	"github.com/outrider-dev/outrider/admin/internal/web"
	"github.com/outrider-dev/outrider/internal/timing/ctxtime"
	"github.com/outrider-dev/outrider/ops"
)

// loadOptions runs when a template first asks. After an error, the page offers too much rather
// than too little, because the service still refuses what it must.
func (v *view) loadOptions(ctx context.Context) ops.ChangeOptions {
	ctx, cancel := context.WithTimeout(ctx, ctxtime.Limit(shortWait))
	defer cancel()
	options, _ := web.CachedFunc(ctx, v.service, "options "+v.Caller.Name, func(ctx context.Context) (ops.ChangeOptions, error) {
		return v.service.ChangeOptions(ctx, v.Caller.Actor())
	})
	return options
}

func (v *view) changeOptions() ops.ChangeOptions {
	if v.options == nil {
		return ops.ChangeOptions{}
	}
	return v.options()
}

// Offers reports whether the caller can request an operation with a verb on this table. Every
// template asks it, or one of the methods below, before it shows a button that changes rows.
func (v *view) Offers(verb string) bool { return v.offersFor(ops.Verb(verb), ops.Event{}) }

func (v *view) offersFor(verb ops.Verb, e ops.Event) bool {
	needsPayloads := verb == ops.VerbEdit || verb == ops.VerbReroute
	return v.Can(access.Operator) && (v.Caller.Payloads || !needsPayloads) && v.changeOptions().Supports(verb, e)
}

// OfferedVerbs returns those of the verbs of a list that its preview would not refuse.
func (v *view) OfferedVerbs(list eventList) []ops.Verb {
	return slices.DeleteFunc(slices.Clone(list.Verbs), func(verb ops.Verb) bool {
		return !v.Offers(string(verb)) || list.Queued && slices.ContainsFunc(list.Events, func(e ops.Event) bool { return !v.offersFor(verb, e) })
	})
}

// OffersTest reports whether this process can send a test message to a destination.
func (v *view) OffersTest(destination string) bool {
	return slices.ContainsFunc(v.service.Config().Doctor.Destinations, func(d ops.DoctorDestination) bool { return d.Name == destination })
}

// rowOffer is the way to retry or skip one row. It has a URL if the change is direct, and a filter
// if it must be requested as an operation. It has neither if only a FAILED row can be requested.
type rowOffer struct {
	Label string
	URL   string
	Verb  ops.Verb
	Where string
}

// RowOffers returns the ways to retry and to skip a row.
func (v *view) RowOffers(e ops.Event) []rowOffer {
	return slices.Concat(v.rowOffer("retry", e), v.rowOffer("skip", e))
}

// rowOffer returns nothing if the table would refuse the action.
func (v *view) rowOffer(action string, e ops.Event) []rowOffer {
	offer := rowOffer{Label: sentence(action), Verb: ops.VerbRedrive}
	if action == "skip" {
		offer.Verb = ops.VerbDiscard
	}
	if v.Tasks || e.State == "SCHEDULED" {
		offer.Label = v.QueuedLabel(offer.Verb)
	}
	switch options := v.changeOptions(); {
	case !v.offersFor(offer.Verb, e):
		return nil
	case !options.NeedsApproval(offer.Verb):
		offer.URL = v.URL("/confirm/"+action, "subject", e.Row, "destination", e.Destination)
	case options.CanRequest(offer.Verb, e):
		offer.Where = ops.FilterTerm("row", e.Row) + " " + ops.FilterTerm("destination", e.Destination) + " " + ops.FilterTerm("state", strings.ToLower(e.State))
	}
	return []rowOffer{offer}
}

// refusal is the content of a confirmation page whose action would be refused.
type refusal struct{ Instead []rowOffer }

// Refusal returns nil unless the table or the policy refuses the direct change that a prompt confirms.
func (v *view) Refusal(p prompt) *refusal {
	if v.ReadOnly { // the page says so, and its command works without the ops tables
		return nil
	}
	for _, e := range p.rows {
		if offers := v.rowOffer(p.Name, e); len(offers) == 0 || offers[0].URL == "" {
			return &refusal{offers}
		}
	}
	return nil
}
