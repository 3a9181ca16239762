package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/ops"
	"github.com/outrider-dev/outrider/relay"
	"github.com/outrider-dev/outrider/route"
	"github.com/outrider-dev/outrider/sink"
)

// ProgramDestination has either a Sink or a --to URL. The zero fields of Retry and SLA keep the file's values.
type ProgramDestination struct {
	Name, URL string
	Sink      sink.Sink
	To        *route.Template
	Match     *route.Match
	Retry     relay.Retry
	SLA       *SLA
	From      string
	// Func reports that Sink calls a function of the program. Its types are then those of the match, and TypeFrom applies.
	Func     bool
	TypeFrom map[string]string
}

// destination merges p into one of the first inFile destinations, or appends it.
func (m merger) destination(p ProgramDestination, inFile int) {
	i := slices.IndexFunc(m.c.Destinations[:inFile], func(d Destination) bool { return d.Name == p.Name })
	if i < 0 {
		i = len(m.c.Destinations)
		m.c.Destinations = append(m.c.Destinations, defaults[Destination]())
	}
	d, path := &m.c.Destinations[i], fmt.Sprintf("destinations[%d]", i)
	d.Name = p.Name
	target := d.To
	d.To = p.To
	m.sink(d, p, path)
	if target != nil && d.To != nil {
		m.conflict(path+".to", "the target")
	}
	d.To = cmp.Or(d.To, target)
	if p.Match != nil {
		d.Match = *p.Match
		if m.given(path + ".match") {
			m.conflict(path+".match", "Match")
		}
	}
	if p.From != "" {
		d.From = p.From
		if m.given(path + ".from") {
			m.conflict(path+".from", "From")
		}
	}
	if p.Func {
		m.declareTypes(d, p.TypeFrom, path)
	}
	m.retry(&d.Retry, p.Retry, path+".retry")
	d.SLA = m.sla(d.SLA, p.SLA, path+".sla")
}

// declareTypes makes a function a listener, whose types are those that its match names.
func (m merger) declareTypes(d *Destination, typeFrom map[string]string, path string) {
	d.Declared = &DeclaredTypes{Types: d.Match.Types()}
	for _, name := range slices.Sorted(maps.Keys(typeFrom)) {
		value := name // a pattern, as in the match
		if !slices.Contains(d.Declared.Types, value) {
			value = LiteralTypes([]string{name})[0]
		}
		if !slices.Contains(d.Declared.Types, value) {
			m.fail(path, fmt.Errorf("TypeFrom has the type %q, but the types of Match are %s", name, strings.Join(d.Declared.Types, ", ")))
		}
		d.Declared.Starts = append(d.Declared.Starts, ops.TypeStart{Types: []string{value}, Earliest: typeFrom[name] == "earliest", OnlyIfAdded: true})
	}
}

// sink sets the program's sink. A Kafka URL completes a block without brokers, such as that of adopt --embedded.
func (m merger) sink(d *Destination, p ProgramDestination, path string) {
	kafka := d.Kafka
	if strings.HasPrefix(p.URL, "kafka:") && !m.given(path+".kafka.brokers") {
		m.supply(path + ".kafka.brokers")
		d.Kafka = nil
	}
	if sinks := d.givenSinks(); len(sinks) > 0 {
		m.conflict(path+"."+sinks[0].key, fmt.Sprintf("the destination %q", p.Name))
		return
	}
	if p.Sink != nil {
		d.Go = &GoSink{p.Sink}
		return
	}
	m.d.programURLs = append(m.d.programURLs, p.URL)
	if err := d.setURL(p.URL); err != nil {
		m.fail(path, err)
		return
	}
	m.d.secrets = append(m.d.secrets, d.Sink().traits().password)
	if kafka != nil {
		kafka.Brokers = d.Kafka.Brokers
		d.Kafka = kafka
	}
}

// retry also converts the negative counts of package relay to their values in a file.
func (m merger) retry(r *Retry, p relay.Retry, path string) {
	m.overlay(r, Retry{Immediate: max(0, p.Immediate), Base: p.Base, Cap: p.Cap, MaxAttempts: max(0, p.MaxAttempts), MaxAge: p.MaxAge}, path)
	if p.Immediate < 0 {
		r.Immediate = 0
	}
	if p.MaxAttempts < 0 {
		r.MaxAttempts = -1
	}
}

// sla returns the file's SLA with that of the program. Either can be nil.
func (m merger) sla(file, p *SLA, path string) *SLA {
	if p == nil {
		return file
	}
	merged := cmp.Or(file, new(defaults[SLA]()))
	m.overlay(merged, SLA{MaxAge: p.MaxAge}, path)
	merged.EventTypes = append(merged.EventTypes, p.EventTypes...)
	return merged
}
