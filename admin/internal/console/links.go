package console

import (
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider/store"
)

// URL returns the address of a page for the current table. Parameters are pairs of
// name and value; an empty value removes the parameter.
func (v *view) URL(path string, pairs ...string) string {
	return v.address(path, v.query(path), pairs)
}

// Here returns the address of this page with some parameters changed, from its first row.
func (v *view) Here(pairs ...string) string {
	return v.address(v.Path, maps.Clone(v.Params), append([]string{"cursor", "", "done", "", "changed", "", "verify", "", notStarted, ""}, pairs...))
}

func (v *view) address(path string, params url.Values, pairs []string) string {
	for pair := range slices.Chunk(pairs, 2) {
		if params.Set(pair[0], pair[1]); pair[1] == "" {
			params.Del(pair[0])
		}
	}
	return strings.TrimSuffix(v.Caller.Prefix+path+"?"+params.Encode(), "?")
}

// List returns the address of the events or tasks that match all filter terms.
func (v *view) List(terms ...string) string {
	return v.URL("/"+v.Noun()+"s", "where", strings.TrimSpace(strings.Join(terms, " ")))
}

// OperationURL returns the address of an operation.
func (v *view) OperationURL(id string) string { return v.URL(operationPath(id)) }

func operationPath(id string) string { return "/operations/" + url.PathEscape(id) }

// menuItem is an entry of the sidebar. A Group starts a new group.
type menuItem struct {
	Group, Label, Icon, Path, URL string
	Count                         store.Count
}

// Menu returns the entries of the sidebar.
func (v *view) Menu() []menuItem {
	items := []menuItem{
		{Label: "Overview", Icon: "pulse", Path: "/"},
		{Label: "Events", Icon: "list", Path: "/events"},
		{Label: "Tasks", Icon: "task", Path: "/tasks"},
		{Group: "Recover", Label: "Failures", Icon: "alert", Path: "/failures", Count: v.Totals.Failed},
		{Label: "Blocked keys", Icon: "lock", Path: "/keys", Count: v.Totals.BlockedKeys},
		{Label: "Operations", Icon: "redo", Path: "/operations", Count: store.Count{N: int64(len(v.Unfinished))}},
		{Group: "System", Label: v.Term("Destinations", "Backlog"), Icon: "send", Path: "/destinations"},
		{Label: v.Term("Relays", "Workers"), Icon: "server", Path: "/relays"},
		{Label: "Schemas", Icon: "check", Path: "/schemas"},
		{Label: "Retention", Icon: "archive", Path: "/retention"},
		{Label: "Doctor", Icon: "cross", Path: "/doctor"},
		{Label: "Audit log", Icon: "shield", Path: "/audit"},
	}
	if v.Tasks {
		items = slices.DeleteFunc(items, func(item menuItem) bool { return item.Path == "/keys" || item.Path == "/events" && v.onlyTasks })
	}
	for i, item := range items {
		if items[i].URL = v.URL(item.Path); item.Path == "/" || item.Path == "/events" {
			items[i].URL = v.URL(item.Path, "tasks", "")
		}
	}
	return items
}

// SwitchesTable reports whether the page exists for both events and tasks.
func (v *view) SwitchesTable() bool {
	return v.HasTasks && !v.onlyTasks && v.Path == v.Section && !slices.Contains([]string{"events", "keys", "relays", "audit", "permissions", previewTemplate}, v.template)
}
