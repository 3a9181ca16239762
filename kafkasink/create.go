package kafkasink

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TopicCreation describes how a missing topic is created when a message needs it.
type TopicCreation struct {
	// ByBroker leaves creation to the broker's auto.create.topics.enable, as the Java
	// producer does. The other fields are then ignored.
	ByBroker bool
	// Partitions and ReplicationFactor default to the broker's settings.
	Partitions        int32
	ReplicationFactor int16
	// Configs are topic settings, such as cleanup.policy.
	Configs map[string]string
}

// lookupOrCreate is lookup, followed by the creation of missing topics if that is enabled.
func (t *topics) lookupOrCreate(ctx context.Context, kc *kgo.Client, names ...string) (map[string]*topicInfo, error) {
	found, err := t.lookup(ctx, kc, names...)
	if err != nil || t.cfg.CreateTopics == nil {
		return found, err
	}
	ctx, cancel := context.WithTimeout(ctx, t.cfg.DeliveryTimeout)
	defer cancel()
	for name, topic := range found {
		if !topic.missing() {
			continue
		}
		if err := t.cfg.CreateTopics.create(ctx, kc, name); err != nil {
			topic.refuse.Err = fmt.Errorf("%w; cannot create it: %w", topic.refuse.Err, err)
		} else {
			found[name] = cmp.Or(t.awaitCreated(ctx, kc, name), topic)
		}
	}
	return found, nil
}

// awaitCreated waits until a broker knows a new topic, so that the delay costs no attempts.
// A broker does not say whether it creates a topic by itself, so that case is not awaited.
func (t *topics) awaitCreated(ctx context.Context, kc *kgo.Client, name string) *topicInfo {
	for {
		found, err := t.lookup(ctx, kc, name) // pauses between its tries
		if err != nil || !found[name].missing() || t.cfg.CreateTopics.ByBroker {
			return found[name]
		}
	}
}

func (ti *topicInfo) missing() bool {
	return ti.refuse != nil && errors.Is(ti.refuse.Err, kerr.UnknownTopicOrPartition)
}

func (c *TopicCreation) create(ctx context.Context, kc *kgo.Client, name string) error {
	if c.ByBroker {
		request := kmsg.NewPtrMetadataRequest()
		request.AllowAutoTopicCreation, request.Topics = true, []kmsg.MetadataRequestTopic{{Topic: &name}}
		_, err := request.RequestWith(ctx, kc)
		return err
	}
	configs := make(map[string]*string, len(c.Configs))
	for key, value := range c.Configs {
		configs[key] = &value
	}
	_, err := kadm.NewClient(kc).CreateTopic(ctx, cmp.Or(c.Partitions, -1), cmp.Or(c.ReplicationFactor, -1), configs, name)
	if errors.Is(err, kerr.TopicAlreadyExists) { // another relay created it
		return nil
	}
	return err
}
