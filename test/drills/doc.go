// Package drills tests docs/runbook. Each drill causes an incident on real servers, resolves
// it with commands in a shell, and checks the outcome.
//
// A blind drill starts with status or doctor, and then runs only commands that it parses from
// the previous output. Each of them must also be on the runbook's page. The other drills run
// a page's procedure as it is written; they cover decisions that no output can suggest, such
// as a replay or a discard.
//
// By default, each drill runs on a few kinds of table. make drills runs it on every kind
// to which it applies.
//
// Two causes are simulated, by shadowing objects of pg_catalog in the drill's database:
// the offset of the server's clock, and the age of an open transaction.
package drills
