// Package drills tests docs/runbook. Each drill causes an incident on real servers, resolves
// it with commands in a shell, and checks the outcome.
//
// A blind drill starts with status or doctor, and then runs only commands that it parses from
// earlier output. Each of them must also be on the runbook's page. Except in an outage, the drill
// must run every command of the page's procedure, in order, and takes audit reasons from it.
// The other drills run a procedure as it is written; they cover requests that no output can
// suggest, such as a replay or the search for a consumer's duplicate.
//
// In the short form, each drill runs on one or two kinds of table. The full form, which make drills
// selects, runs it on every kind to which it applies.
//
// Two causes are simulated, by shadowing objects of pg_catalog in the drill's database:
// the offset of the server's clock, and the age of an open transaction.
package drills
