package kafkasink

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/testkit"
	"github.com/outrider-dev/outrider/internal/testkit/faults"
	"github.com/outrider-dev/outrider/internal/testkit/testdb"
	"github.com/outrider-dev/outrider/internal/testkit/testtls"
	"github.com/outrider-dev/outrider/secret"
	"github.com/outrider-dev/outrider/sink"
)

// unsignedJWT is a token for Kafka's default validator, which checks claims but no signature.
func unsignedJWT(lifetime time.Duration) string {
	encode := base64.RawURLEncoding.EncodeToString
	return encode([]byte(`{"alg":"none"}`)) + "." + encode(fmt.Appendf(nil, `{"sub":"relay","exp":%d}`, time.Now().Add(lifetime).Unix())) + "."
}

func untilDelivered(t *testing.T, s *Sink, topic string) {
	t.Helper()
	testkit.Until(t, "delivery", func() bool {
		r := publish(s, message(topic, "1", "k"))[0]
		if r.Status != sink.Delivered && r.Status != sink.NotSent {
			t.Fatalf("%v: %v", r.Status, r.Err)
		}
		return r.Status == sink.Delivered
	})
}

func TestCredentialRotation(t *testing.T) {
	broker, user, password := testdb.KafkaSASL(t)
	topic := newTopic(t, []string{testdb.Kafka(t)}, 1, nil)
	for mechanism, c := range map[string]struct{ old, current string }{
		"PLAIN":         {"old", password},
		"SCRAM-SHA-512": {"old", password},
		"OAUTHBEARER":   {unsignedJWT(-time.Hour), unsignedJWT(time.Hour)},
	} {
		t.Run(mechanism, func(t *testing.T) {
			source := new(faults.Secret)
			s := closeLater(t, open(t, Config{Brokers: []string{broker}, SASL: &SASL{Mechanism: mechanism, User: user, PasswordSource: source,
				OAuth: &OAuth{Token: source, Extensions: map[string]string{"logicalCluster": "lkc-1"}}}}))
			if err := s.Check(t.Context()); !errors.Is(err, faults.ErrSecret) || outrider.Hint(err) != hintCredentials {
				t.Errorf("Check: %v", err)
			}
			want(t, "unavailable", publish(s, message(topic, "1", "k"))[0], sink.NotSent, sink.ClassAuth)
			source.Set(c.old)
			want(t, "expired", publish(s, message(topic, "1", "k"))[0], sink.NotSent, sink.ClassAuth)
			source.Set(c.current)
			untilDelivered(t, s, topic)
		})
	}
}

// The token provider fails while the broker requires reauthentication, and then recovers.
func TestTokenExpiresWhileConnected(t *testing.T) {
	testkit.Timed(t, "a token that expires")
	broker, _, _ := testdb.KafkaSASL(t)
	topic := newTopic(t, []string{testdb.Kafka(t)}, 1, nil)
	var down atomic.Bool
	token := secret.Func(func(context.Context) (string, error) {
		if down.Load() {
			return "", faults.ErrSecret
		}
		return unsignedJWT(6 * time.Second), nil
	})
	s := closeLater(t, open(t, Config{Brokers: []string{broker}, DeliveryTimeout: 5 * time.Second,
		SASL: &SASL{Mechanism: "OAUTHBEARER", OAuth: &OAuth{Token: token}}}))
	var r sink.Result
	delivered := func() bool {
		r = publish(s, message(topic, "1", "k"))[0]
		return r.Status == sink.Delivered
	}
	testkit.Until(t, "the first delivery", delivered)
	down.Store(true)
	testkit.Until(t, "the provider's error", func() bool { return !delivered() && errors.Is(r.Err, faults.ErrSecret) })
	want(t, "without a token", r, sink.NotSent, sink.ClassAuth)
	down.Store(false)
	testkit.Until(t, "recovery", delivered)
}

// mockMSK returns brokers that accept IAM logins of one session in eu-west-1. They do not verify the signature.
func mockMSK(t *testing.T, session string) (brokers []string, topic string) {
	t.Helper()
	cluster, brokers := fake(t)
	topic = newTopic(t, brokers, 1, nil)
	cluster.ControlKey(kmsg.SASLHandshake.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		if got := r.(*kmsg.SASLHandshakeRequest).Mechanism; got != "AWS_MSK_IAM" {
			t.Errorf("mechanism %s", got)
		}
		return r.ResponseKind(), nil, true
	})
	scope := regexp.MustCompile(`^AKIDTEST/\d{8}/eu-west-1/kafka-cluster/aws4_request$`)
	cluster.ControlKey(kmsg.SASLAuthenticate.Int16(), func(r kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		response := r.ResponseKind().(*kmsg.SASLAuthenticateResponse)
		response.SASLAuthBytes = []byte(`{"version":"2020_10_22"}`)
		var login map[string]string
		err := json.Unmarshal(r.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes, &login)
		if err != nil || !scope.MatchString(login["x-amz-credential"]) || login["x-amz-security-token"] != session || len(login["x-amz-signature"]) != 64 {
			response.ErrorCode = kerr.SaslAuthenticationFailed.Code
		}
		return response, nil, true
	})
	return brokers, topic
}

func TestMSKIAM(t *testing.T) {
	t.Setenv("AWS_REGION", "")
	t.Setenv("AWS_DEFAULT_REGION", "")
	brokers, topic := mockMSK(t, "current")
	var session faults.Secret
	session.Set("expired")
	keys := func(ctx context.Context) (AWSCredentials, error) {
		token, err := session.Current(ctx)
		return AWSCredentials{AccessKeyID: "AKIDTEST", SecretAccessKey: "test-key", SessionToken: token}, err
	}
	s := closeLater(t, open(t, Config{Brokers: brokers, SASL: &SASL{Mechanism: "AWS_MSK_IAM", AWS: &AWS{Credentials: keys}}}))
	if err := s.Check(t.Context()); !strings.Contains(outrider.Hint(err), "AWS_REGION") {
		t.Errorf("without a region: %v", err)
	}
	t.Setenv("AWS_REGION", "eu-west-1")
	want(t, "expired", publish(s, message(topic, "1", "k"))[0], sink.NotSent, sink.ClassAuth)
	session.Set("current")
	untilDelivered(t, s, topic)
}

func TestInvalidSASL(t *testing.T) {
	for field, login := range map[string]SASL{
		"OAuth.Token":      {Mechanism: "OAUTHBEARER"},
		"OAuth.Extensions": {Mechanism: "OAUTHBEARER", OAuth: &OAuth{Token: new(faults.Secret), Extensions: map[string]string{"a": "b\x01"}}},
		"AWS.Credentials":  {Mechanism: "AWS_MSK_IAM"},
	} {
		if err := login.validate(); err == nil || !strings.Contains(err.Error(), field) {
			t.Errorf("%s: %v", field, err)
		}
	}
}

func TestCertificateRotation(t *testing.T) {
	a := testtls.NewAuthority(t)
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"), kfake.TLS(a.Server("kafka.test")))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	files, renew := a.Outdated()
	s := closeLater(t, open(t, Config{Brokers: cluster.ListenAddrs(), TLS: files}))
	if err := s.Check(t.Context()); err == nil {
		t.Fatal("outdated certificates were accepted")
	}
	renew()
	untilDelivered(t, s, "t")
}
