package drivers

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/outrider-dev/outrider"
	"github.com/outrider-dev/outrider/internal/app/adopt/verify/messages"
	"github.com/outrider-dev/outrider/internal/app/config"
	"github.com/outrider-dev/outrider/internal/app/debezium"
	"github.com/outrider-dev/outrider/internal/app/drivers/driverkit"
	"github.com/outrider-dev/outrider/internal/app/drivers/kafkalogin"
	"github.com/outrider-dev/outrider/internal/sinkkit/tlsfiles"
	"github.com/outrider-dev/outrider/kafkasink"
	"github.com/outrider-dev/outrider/secret"
	"github.com/outrider-dev/outrider/sink"
)

func kafkaDriver(c *config.Kafka, d config.Destination, log *slog.Logger) driverkit.Sink {
	keys := messages.Keys{Partitioner: "kafka.partitioner", Format: "kafka.format", EventSource: "kafka.event_source", Tombstones: "kafka.tombstones"}
	if c.Debezium == nil {
		keys.KeyFormat = "kafka.key_format"
	}
	return driverkit.Sink{
		Open: func() (sink.Sink, error) { return newKafka(c, d, log) }, MaxBytes: cmp.Or(int64(c.MaxMessageBytes), 1<<20),
		Compared: &keys,
		Reach: func(ctx context.Context) error {
			s, err := newKafka(c, d, log)
			if err != nil {
				return err
			}
			defer s.Close(ctx) //nolint:errcheck // nothing was sent
			return s.CheckLeaders(ctx)
		},
	}
}

func newKafka(c *config.Kafka, d config.Destination, log *slog.Logger) (_ *kafkasink.Sink, err error) {
	cfg := kafkasink.Config{
		Brokers: c.Brokers, ClientID: c.ClientID, Topics: d.Rules(), Compression: c.Compression,
		Linger: c.Linger, DeliveryTimeout: c.DeliveryTimeout, MaxMessageBytes: int(c.MaxMessageBytes),
		TopicRefresh: c.TopicRefresh, Partitioner: c.Partitioner, PartitionHeader: c.PartitionHeader, KeyFormat: c.KeyFormat, Timestamp: c.Timestamp,
		Format: c.Format, Source: c.Source, Tombstones: c.Tombstones, TLS: driverkit.TLS(c.TLS), Logger: log,
	}
	if t := c.CreateTopics; t != nil {
		cfg.CreateTopics = &kafkasink.TopicCreation{ByBroker: t.ByBroker, Partitions: int32(t.Partitions),
			ReplicationFactor: int16(t.ReplicationFactor), Configs: map[string]string{}}
		for _, setting := range t.Configs {
			name, value, _ := strings.Cut(setting, "=")
			cfg.CreateTopics.Configs[name] = value
		}
	}
	for _, t := range c.PerTopic {
		cfg.PerTopic = append(cfg.PerTopic, kafkasink.TopicSettings{Topics: t.Topics, Format: t.Format, Timestamp: t.Timestamp, Partitioner: t.Partitioner})
	}
	if c.Debezium != nil {
		if cfg.Encoder, err = debezium.NewEncoder(*c.Debezium); err != nil {
			return nil, err
		}
	}
	if cfg.SASL, err = kafkaLogin(c.SASL, driverkit.Of(d.Drivers)); err != nil {
		return nil, err
	}
	return kafkasink.New(cfg)
}

// kafkaLogin converts a sasl block. It contacts no service.
func kafkaLogin(c *config.SASL, drivers *driverkit.Set) (*kafkasink.SASL, error) {
	if c == nil {
		return nil, nil
	}
	login := &kafkasink.SASL{Mechanism: c.Mechanism, User: c.User, Password: c.Password.Reveal(), PasswordSource: c.Password.Source()}
	if c.AWS != nil {
		login.AWS = mskLogin(drivers.AWSKeys(c.AWS, ""))
	}
	if c.Mechanism == "OAUTHBEARER" {
		token, err := tokenSource(c)
		if err != nil {
			return nil, err
		}
		login.OAuth = &kafkasink.OAuth{Token: token, Extensions: map[string]string{}}
		for _, extension := range c.Extensions {
			name, value, _ := strings.Cut(extension, "=")
			login.OAuth.Extensions[name] = value
		}
	}
	return login, nil
}

func tokenSource(c *config.SASL) (secret.Source, error) {
	o := c.OAuth
	if o == nil {
		return secret.Func(func(ctx context.Context) (string, error) { return c.Token.Current(ctx), nil }), nil
	}
	files, err := tlsfiles.Load(driverkit.TLS(o.TLS))
	if err != nil {
		return nil, fmt.Errorf("sasl.oauth: %w", err)
	}
	return &kafkalogin.OAuthClient{TokenURL: o.TokenURL, ID: o.ClientID, Secret: o.ClientSecret.Current, Scopes: o.Scopes, Audience: o.Audience, TLS: files}, nil
}

func mskLogin(keys driverkit.AWSKeySource) *kafkasink.AWS {
	return &kafkasink.AWS{Credentials: func(ctx context.Context) (kafkasink.AWSCredentials, error) {
		k, err := keys(ctx)
		return kafkasink.AWSCredentials{AccessKeyID: k.AccessKeyID, SecretAccessKey: k.SecretAccessKey, SessionToken: k.SessionToken}, err
	}}
}

func isTombstone(k *config.Kafka, r *outrider.Record) bool {
	if d := k.Debezium; d != nil && d.TombstoneOnEmpty {
		if r.Payload == nil || d.Payload.Type != "bytes" && !slices.ContainsFunc(r.Payload, func(c byte) bool { return c > ' ' }) {
			return true
		}
	}
	return k.Tombstones != nil && k.Tombstones.Match(r)
}
