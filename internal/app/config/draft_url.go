package config

// SetURL gives a destination the sink and the target of a --to URL, as init would write them.
// The keys that the block already has remain, unless the URL has a value for them.
func (b Block) SetURL(to string) error {
	s := &starter{Source: &Source{}, Destination: new(defaults[Destination]()), others: b.draft.variables}
	if err := s.Destination.setURL(to); err != nil {
		return err
	}
	if err := s.adapt(StarterOptions{File: b.draft.file, Destination: b.Text("name")}); err != nil {
		return err
	}
	text, err := s.render("destinations")
	if err != nil {
		return err
	}
	written, err := NewDraft(b.draft.file, text)
	if err != nil {
		return err
	}
	for _, v := range s.variables {
		b.draft.Define(v.Name, v.Purpose, v.value.Reveal())
	}
	from := written.Items("destinations")[0]
	if target := child(from.n, "to"); target != nil {
		b.put("to", target)
	}
	sink := b.Map(from.SinkKey())
	for _, e := range from.Map(from.SinkKey()).n.entries {
		if e.key != "allow" || !sink.Has(e.key) {
			sink.put(e.key, e.value).moveTo(b.origin)
		}
	}
	return nil
}

// moveTo sets the position that errors name for a node and its descendants.
func (n *node) moveTo(p position) {
	n.position = p
	for _, item := range n.items {
		item.moveTo(p)
	}
	for i := range n.entries {
		n.entries[i].position = p
		n.entries[i].value.moveTo(p)
	}
}
