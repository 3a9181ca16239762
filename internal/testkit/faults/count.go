package faults

// RoundTripsOf calls f twice, and returns the round trips of the second call. The first can prepare statements.
func (p *Proxy) RoundTripsOf(f func()) int {
	f()
	before := p.RoundTrips()
	f()
	return p.RoundTrips() - before
}
