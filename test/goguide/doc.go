// Package goguide builds the programs of docs/guides/go.md in a module outside the checkout, and runs them.
package goguide
