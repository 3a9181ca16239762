package messages

import (
	"slices"
)

// sequences returns, for each key, the rows whose messages were found, in the order of arrival.
// A broker keeps that order only within a partition. Rows with equal bodies are omitted, because
// their messages may have been assigned in any order.
func sequences(rows []*expected) (list [][]string) {
	type series struct {
		key, target string
		partition   int32
	}
	type content struct {
		key  string
		body digest
	}
	equal := map[content]int{}
	for _, e := range rows {
		equal[content{e.row.Record.Key, e.body}]++
	}
	rows = slices.DeleteFunc(slices.Clone(rows), func(e *expected) bool {
		key := e.row.Record.Key
		return e.found == nil || key == "" || equal[content{key, e.body}] > 1 && !hasEventID(e.found, e)
	})
	slices.SortFunc(rows, func(a, b *expected) int { return a.found.arrival - b.found.arrival })
	index := map[series]int{}
	for _, e := range rows {
		s := series{e.row.Record.Key, e.found.Target, e.found.Partition}
		if _, known := index[s]; !known {
			index[s], list = len(list), append(list, nil)
		}
		list[index[s]] = append(list[index[s]], e.row.Record.Row)
	}
	return list
}
