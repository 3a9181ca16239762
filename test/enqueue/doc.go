// Package enqueue tests the root package on real databases. These tests are not in the root
// package, because go mod tidy would add their drivers to the go.sum of every application.
package enqueue
