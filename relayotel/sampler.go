package relayotel

import sdktrace "go.opentelemetry.io/otel/sdk/trace"

// LinkSampler returns a sampler that records a span if the span that it links to
// was sampled. It uses fallback for spans without a link.
func LinkSampler(fallback sdktrace.Sampler) sdktrace.Sampler { return linkSampler{fallback} }

type linkSampler struct{ fallback sdktrace.Sampler }

// ShouldSample implements sdktrace.Sampler.
func (s linkSampler) ShouldSample(p sdktrace.SamplingParameters) sdktrace.SamplingResult {
	switch {
	case len(p.Links) == 0:
		return s.fallback.ShouldSample(p)
	case p.Links[0].SpanContext.IsSampled():
		return sdktrace.AlwaysSample().ShouldSample(p)
	default:
		return sdktrace.NeverSample().ShouldSample(p)
	}
}

// Description implements sdktrace.Sampler.
func (s linkSampler) Description() string { return "LinkSampler{" + s.fallback.Description() + "}" }
