// Package monitoring tests the alert rules and the dashboard in the deploy directory.
package monitoring
