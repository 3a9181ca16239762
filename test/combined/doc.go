// Package combined tests Outrider's features together. Each kind of source has one
// configuration in testdata that turns on every feature which applies to it, and each process
// has only the privileges that outrider migrate grants and the manual give its role.
//
// One scenario takes events through pause, failure, reload, redrive, cleanup and replay. The
// receivers keep a ledger of what they got. After each step, every command, API route and
// console page must report what the ledger shows.
//
// In the short form, the databases are 2 ms away. OUTRIDER_TEST_DELAY sets the delay for either form.
//
// To add a feature, turn it on in testdata, and add a step if an operator can observe it.
// TestEveryBlockIsConfigured fails for a configuration block that no file uses.
package combined
