package config

import (
	"reflect"
	"slices"

	"github.com/outrider-dev/outrider/rowstore"
)

var tableType = reflect.TypeFor[*rowstore.Table]()

// table decodes the mapping of an adopted table. status.pending may be a list: its first value
// becomes Status.Pending and the others Table.AlsoPending.
func (d *decoder) table(n *node, path string) *rowstore.Table {
	t, accountsForAll := &rowstore.Table{}, child(n, "ignore_columns") != nil
	none := d.answers(n, path, "")
	status, at := child(n, "status"), join(path, "status.pending")
	switch pending := child(status, "pending"); {
	case pending == nil:
	case pending.kind == null, pending.kind == sequence && len(pending.items) == 0:
		d.fail(pending.position, at, `has no value; enter the status value of rows that wait to be sent, or "NULL" in quotes if their status is NULL`)
		*pending = node{kind: scalar, position: pending.position}
	case pending.kind == sequence:
		t.AlsoPending = make([]string, len(pending.items)-1)
		for i, item := range pending.items {
			if item.kind == null {
				d.fail(item.position, at, `has an item without a value; write "NULL" in quotes for rows whose status is NULL`)
				item.kind = scalar
			} else if i > 0 {
				d.field(item, reflect.ValueOf(&t.AlsoPending[i-1]).Elem(), "", at)
			}
		}
		*pending = *pending.items[0]
	}
	d.requireValue(child(n, "zone"), join(path, "zone"), "the time zone in which the application writes timestamps: UTC, an offset such as +09:00, or a name that the database knows")
	d.requireValue(child(n, "delivered"), join(path, "delivered"), "delete to delete delivered rows, or note to keep them")
	d.structure(n, reflect.ValueOf(t).Elem(), path)
	if slices.Contains(none, "status.published") && t.Status != nil {
		t.Delivered = "delete"
	}
	if accountsForAll && t.IgnoreColumns == nil {
		t.IgnoreColumns = []string{}
	}
	t.NoPayload = t.NoPayload || slices.Contains(none, "payload")
	t.Unordered = t.Unordered || slices.Contains(none, "key")
	return t
}

// requireValue reports a key that adopt left for the user to fill in. The usual advice to omit the
// key would select a default that does not fit the table.
func (d *decoder) requireValue(n *node, path, want string) {
	if n != nil && n.kind == null {
		d.fail(n.position, path, "has no value; enter %s", want)
		n.kind = scalar
	}
}

// child returns the value of a key, or nil if n is nil or lacks the key.
func child(n *node, key string) *node {
	if n == nil {
		return nil
	}
	for _, e := range n.entries {
		if e.key == key {
			return e.value
		}
	}
	return nil
}
