package daemon

import (
	"strings"

	"github.com/outrider-dev/outrider/internal/config"
	"github.com/outrider-dev/outrider/internal/debezium"
	"github.com/outrider-dev/outrider/kafkasink"
)

// applyConnectSettings sets the options with which a sink behaves like Kafka Connect.
func applyConnectSettings(cfg *kafkasink.Config, c config.Kafka) (err error) {
	if t := c.CreateTopics; t != nil {
		cfg.CreateTopics = &kafkasink.TopicCreation{ByBroker: t.ByBroker, Partitions: int32(t.Partitions),
			ReplicationFactor: int16(t.ReplicationFactor), Configs: map[string]string{}}
		for _, setting := range t.Configs {
			name, value, _ := strings.Cut(setting, "=")
			cfg.CreateTopics.Configs[name] = value
		}
	}
	if c.Debezium != nil {
		cfg.Encoder, err = debezium.NewEncoder(*c.Debezium)
	}
	return err
}
