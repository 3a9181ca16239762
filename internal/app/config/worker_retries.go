package config

import (
	"slices"
	"time"
)

// defaultRetryDelays are the delays after the first four failed attempts of a task in outbox_tasks, if
// nothing about its retries is configured. Together they outlast an outage of 40 minutes.
//
// A limit of attempts was chosen for the delay that applied to it, so a worker or type that sets
// max_attempts keeps the constant retry_delay. So does an adopted table, which continues the
// behavior of the scheduler that it replaces.
var defaultRetryDelays = []time.Duration{30 * time.Second, 2 * time.Minute, 8 * time.Minute, 30 * time.Minute}

// DefaultRetryDelays returns the delays after the failed attempts of a type, in order. It returns nil
// if retry_delay or backoff applies. The type "" stands for those without settings of their own.
func (w Worker) DefaultRetryDelays(taskType string) []time.Duration {
	limitsAttempts := func(t TaskType) bool { return t.Name == taskType && t.MaxAttempts != 0 }
	if w.constantDelay || w.Backoff != nil || slices.ContainsFunc(w.Types, limitsAttempts) {
		return nil
	}
	return defaultRetryDelays
}

// DefaultDelayAfter returns the element of DefaultRetryDelays for an attempt, counted from 1, or 0 if they do not apply.
func (w Worker) DefaultDelayAfter(taskType string, attempt int) time.Duration {
	delays := w.DefaultRetryDelays(taskType)
	if len(delays) == 0 || attempt < 1 {
		return 0
	}
	return delays[min(attempt, len(delays))-1]
}

// setsRetries reports whether the file has retry_delay or max_attempts in the worker at path.
func (k *checker) setsRetries(path string) bool {
	_, delay := k.at[path+".retry_delay"]
	_, attempts := k.at[path+".max_attempts"]
	return delay || attempts
}
