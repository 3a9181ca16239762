package pubsubtest

import (
	"strings"

	"cloud.google.com/go/pubsub/v2/apiv1/pubsubpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

const maxRequestBytes = 10_000_000

// checkLimits applies the documented rules of a Publish request. gRPC itself checks UTF-8.
func checkLimits(request *pubsubpb.PublishRequest) error {
	if n := len(request.Messages); n == 0 || n > 1000 {
		return status.Errorf(codes.InvalidArgument, "the request has %d messages", n)
	}
	if size := proto.Size(request); size > maxRequestBytes {
		return status.Errorf(codes.InvalidArgument, "the request has %d bytes", size)
	}
	for _, m := range request.Messages {
		switch {
		case m.OrderingKey != request.Messages[0].OrderingKey:
			return status.Error(codes.FailedPrecondition, "the messages have different ordering keys")
		case len(m.OrderingKey) > 1024:
			return status.Error(codes.InvalidArgument, "the ordering key is too long")
		case len(m.Data) == 0 && len(m.Attributes) == 0:
			return status.Error(codes.InvalidArgument, "a message is empty")
		case len(m.Attributes) > 100:
			return status.Error(codes.InvalidArgument, "a message has too many attributes")
		}
		for name, value := range m.Attributes {
			if name == "" || len(name) > 256 || len(value) > 1024 || strings.HasPrefix(strings.ToLower(name), "goog") {
				return status.Errorf(codes.InvalidArgument, "the attribute %q is invalid", name)
			}
		}
	}
	return nil
}
