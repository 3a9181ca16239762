// Package capture tests change data capture through the command line, with relay processes
// and PostgreSQL servers of its own. make test-capture runs the long form on PostgreSQL 18.
package capture
