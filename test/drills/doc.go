// Package drills tests docs/runbook. Each drill causes an incident on real servers, runs
// the commands of one procedure from its page in a shell, and checks the outcome.
//
// By default, each drill runs on a few kinds of table. make drills runs it on every kind
// to which it applies.
//
// Two causes are simulated, by shadowing objects of pg_catalog in the drill's database:
// the offset of the server's clock, and the age of an open transaction.
package drills
