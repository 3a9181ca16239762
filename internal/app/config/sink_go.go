package config

import "github.com/outrider-dev/outrider/sink"

// GoSink is a sink that a Go program supplies; see Program. It has no key in the file.
type GoSink struct{ sink.Sink }

// goSinkKey stands for a GoSink where other sinks have their key.
const goSinkKey = "go"

func (*GoSink) traits() sinkTraits { return sinkTraits{optionalTarget: true} }

func (*GoSink) check(*checker, string, *Destination) {}

func (*GoSink) applyURL(sinkURL) error { return nil }

func (*GoSink) address(target string) string { return goSinkKey + ":" + target }
