// Package pubsubtest runs the SDK's fake of Google Cloud Pub/Sub on a loopback port. It adds what
// the fake lacks: the limits of the real service, TestIamPermissions, TLS and faults.
package pubsubtest

import (
	"context"
	"crypto/tls"
	"net"
	"path"
	"sync"
	"testing"

	"cloud.google.com/go/iam/apiv1/iampb"
	"cloud.google.com/go/pubsub/v2/apiv1/pubsubpb"
	"cloud.google.com/go/pubsub/v2/pstest"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
)

// Project contains the topics that CreateTopic creates.
const Project = "shop"

// TopicName returns the full name of a topic in Project.
func TopicName(id string) string { return "projects/" + Project + "/topics/" + id }

// Config configures a Server.
type Config struct {
	// TLS encrypts connections. nil: the Server acts as an emulator.
	TLS *tls.Config
	// Permissions are those that TestIamPermissions confirms. nil: it is not implemented.
	Permissions []string
	// MaxReceive is gRPC's limit of a request in bytes. 0: only the limit of Pub/Sub applies.
	MaxReceive int
}

// Call describes a request.
type Call struct {
	Method   string // such as Publish
	Metadata metadata.MD
	Publish  *pubsubpb.PublishRequest // nil for other methods
}

// Server is a fake of Pub/Sub.
type Server struct {
	*pstest.Server
	// Address is the host:port to connect to.
	Address string

	t    testing.TB
	mu   sync.Mutex
	hook func(context.Context, Call) error
}

// New starts a Server, which stops when the test ends.
func New(t testing.TB, cfg Config) *Server {
	t.Helper()
	listener, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &Server{Server: pstest.NewServerWithAddress("127.0.0.1:0"), Address: listener.Addr().String(), t: t}
	if cfg.MaxReceive == 0 {
		cfg.MaxReceive = 2 * maxRequestBytes
	}
	options := []grpc.ServerOption{grpc.UnaryInterceptor(s.intercept), grpc.MaxRecvMsgSize(cfg.MaxReceive), grpc.MaxConcurrentStreams(100)}
	if cfg.TLS != nil {
		options = append(options, grpc.Creds(credentials.NewTLS(cfg.TLS)))
	}
	front := grpc.NewServer(options...) // the fake's own server accepts no options
	pubsubpb.RegisterPublisherServer(front, &s.GServer)
	pubsubpb.RegisterSubscriberServer(front, &s.GServer)
	if cfg.Permissions != nil {
		iampb.RegisterIAMPolicyServer(front, policy{granted: cfg.Permissions})
	}
	go func() { _ = front.Serve(listener) }()
	t.Cleanup(func() {
		front.Stop()
		_ = s.Close()
	})
	return s
}

// Intercept calls hook before each request. An error of hook becomes the response. nil removes the hook.
func (s *Server) Intercept(hook func(context.Context, Call) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hook = hook
}

func (s *Server) intercept(ctx context.Context, request any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	call := Call{Method: path.Base(info.FullMethod)}
	call.Metadata, _ = metadata.FromIncomingContext(ctx)
	if call.Publish, _ = request.(*pubsubpb.PublishRequest); call.Publish != nil {
		if err := checkLimits(call.Publish); err != nil {
			s.t.Errorf("Pub/Sub would refuse the request: %v", err)
			return nil, err
		}
	}
	s.mu.Lock()
	hook := s.hook
	s.mu.Unlock()
	if hook != nil {
		if err := hook(ctx, call); err != nil {
			return nil, err
		}
	}
	return handler(ctx, request)
}

// CreateTopic creates a topic without subscriptions.
func (s *Server) CreateTopic(id string) {
	s.t.Helper()
	if _, err := s.GServer.CreateTopic(s.t.Context(), &pubsubpb.Topic{Name: TopicName(id)}); err != nil {
		s.t.Fatal(err)
	}
}

// Subscribe creates a subscription, and returns its full name.
func (s *Server) Subscribe(topic, id string, ordered bool) string {
	s.t.Helper()
	name := "projects/" + Project + "/subscriptions/" + id
	_, err := s.GServer.CreateSubscription(s.t.Context(), &pubsubpb.Subscription{Name: name, Topic: TopicName(topic), AckDeadlineSeconds: 10, EnableMessageOrdering: ordered})
	if err != nil {
		s.t.Fatal(err)
	}
	return name
}

// Published returns the messages of a topic in the order of their arrival.
func (s *Server) Published(topic string) (messages []*pstest.Message) {
	for _, m := range s.Messages() {
		if m.Topic == TopicName(topic) {
			messages = append(messages, m)
		}
	}
	return messages
}

type policy struct {
	iampb.UnimplementedIAMPolicyServer
	granted []string
}

func (p policy) TestIamPermissions(context.Context, *iampb.TestIamPermissionsRequest) (*iampb.TestIamPermissionsResponse, error) {
	return &iampb.TestIamPermissionsResponse{Permissions: p.granted}, nil
}
