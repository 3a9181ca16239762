package storekit

import (
	"slices"

	"github.com/outrider-dev/outrider/store"
)

// JournalRow is a row of outbox_journal, without the columns that describe the lease.
type JournalRow struct {
	Kind      string   `json:"kind"`
	From      int64    `json:"from"`
	To        int64    `json:"to"`
	Records   int      `json:"records"`
	Published int      `json:"published"`
	Receipts  []string `json:"receipts"` // never nil
}

// Journal collects the rows of one commit. A settlement that covers no record adds none.
type Journal []JournalRow

// AddFresh records the first settlement of a Fresh claim of the rows with from < id <= to.
func (j *Journal) AddFresh(s *store.Settlement, from, to int64) {
	if len(s.Outcomes) > 0 {
		j.add(s, JournalRow{Kind: "FRESH", From: from, To: to, Records: len(s.Outcomes)})
	}
}

// AddDue records the first settlement of a Due claim of the given rows.
func (j *Journal) AddDue(s *store.Settlement, ids []int64) { j.addRows(s, "DUE", ids) }

// AddLater records a later settlement of a claim, which ends the given slow rows.
func (j *Journal) AddLater(s *store.Settlement, ids []int64) { j.addRows(s, "LATER", ids) }

func (j *Journal) addRows(s *store.Settlement, kind string, ids []int64) {
	if len(ids) > 0 {
		j.add(s, JournalRow{Kind: kind, From: slices.Min(ids), To: slices.Max(ids), Records: len(ids)})
	}
}

func (j *Journal) add(s *store.Settlement, row JournalRow) {
	for i := range s.Outcomes {
		if s.Outcomes[i].State == store.Published {
			row.Published++
		}
	}
	if row.Receipts = s.Receipts; row.Receipts == nil {
		row.Receipts = []string{}
	}
	*j = append(*j, row)
}
