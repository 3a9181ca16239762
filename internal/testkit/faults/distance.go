package faults

import (
	"cmp"
	"fmt"
	"net/url"
	"os"
	"testing"
	"time"
)

// EnvDelay names the variable with the time by which Distant delays each response, such as 2ms.
// The Makefile sets it from DELAY.
const EnvDelay = "OUTRIDER_TEST_DELAY"

// Delay returns the value of EnvDelay, or 0 if that is not set.
func Delay() (time.Duration, error) {
	delay, err := time.ParseDuration(cmp.Or(os.Getenv(EnvDelay), "0"))
	if err != nil || delay < 0 {
		return 0, fmt.Errorf("%s is %q, want a duration such as 2ms", EnvDelay, os.Getenv(EnvDelay))
	}
	return delay, nil
}

// Distant returns a URL at which a database responds after the delay in EnvDelay, until the test ends.
// Without a delay or a host, it starts no proxy and returns dsn.
func Distant(t testing.TB, dsn string) string {
	t.Helper()
	distant, stop, err := StartDistant(dsn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	return distant
}

// StartDistant is Distant for programs that are not tests.
func StartDistant(dsn string) (distant string, stop func(), err error) {
	delay, err := Delay()
	if err != nil {
		return "", nil, err
	}
	address, err := url.Parse(dsn)
	if err != nil || delay == 0 || address.Host == "" {
		return dsn, func() {}, err
	}
	p, err := listen(address.Host, nil)
	if err != nil {
		return "", nil, err
	}
	p.SetDelay(delay)
	address.Host = p.Addr()
	return address.String(), p.close, nil
}
