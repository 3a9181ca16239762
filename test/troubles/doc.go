// Package troubles tests that a troubled task costs at most its own slot, and that status names it and
// the cause. Each trouble runs with one troubled task among twenty sound ones, without the ops tables.
package troubles
