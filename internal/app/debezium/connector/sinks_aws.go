package connector

import "strings"

// aws adds the settings that SQS and SNS share.
func (s serverSink) aws(block string) {
	s.add(block + ":")
	if s.raw(s.prefix+"region") != "" {
		s.add("  region: " + quote(s.address("region", "SINK_REGION")))
	}
	if s.raw(s.prefix+"endpoint") != "" {
		s.add("  endpoint: " + quote(s.address("endpoint", "SINK_ENDPOINT")))
	}
	if profile := s.deferred(s.prefix+"credentials.profile", ""); profile != "" {
		s.add("  aws: {profile: " + quote(profile) + "}")
		return
	}
	s.add("  aws: {from_environment: true}")
	s.warn("Outrider uses AWS_ACCESS_KEY_ID or AWS_PROFILE if one is set, and otherwise the workload role; it does not read the default profile unless AWS_PROFILE names it")
}

// fixedTarget sends all events to one target, regardless of their topic.
func (s serverSink) fixedTarget(target string) { s.To, s.Format.TopicRegex = target, "" }

// mayBeFIFO reports whether the target is a FIFO queue or topic, or has a variable ending.
func (s serverSink) mayBeFIFO() bool {
	return strings.HasSuffix(s.To, ".fifo") || strings.HasSuffix(s.To, variableEnd) || strings.HasSuffix(s.To, "}")
}

func (s serverSink) sqs() {
	s.aws("sqs")
	s.fixedTarget(s.address("queue.url", "SQS_QUEUE_URL"))
	if s.mayBeFIFO() {
		s.differs(s.prefix+"fifo.message.group.id", "on a FIFO queue, the message group is the event's key and not one group for all events, "+
			"so events with different keys can overtake each other; Outrider also sets the deduplication ID")
	}
}

func (s serverSink) sns() {
	s.aws("sns")
	switch {
	case strings.HasPrefix(s.To, "arn:"):
	case s.raw(s.prefix+"topic.arn.prefix") != "":
		s.To = s.address("topic.arn.prefix", "SNS_TOPIC_PREFIX") + s.To
	case s.raw(s.prefix+"topic.arn") != "":
		if strings.HasPrefix(s.To, "{") || strings.HasPrefix(s.To, variableStart) {
			s.differs(s.prefix+"topic.arn", "receives all events; Debezium Server sends an event whose topic is an ARN to that ARN instead")
		}
		s.fixedTarget(s.address("topic.arn", "SNS_TOPIC_ARN"))
	}
	fair := s.flag(s.prefix+"message.group.id.enabled", false)
	if fair {
		s.add("  fair_queues: true")
	}
	if fair || s.mayBeFIFO() {
		s.differs(s.prefix+"message.group.id.header", "the message group is the event's key, and is not read from a header; on a FIFO topic, Outrider also sets the deduplication ID")
		s.rest(s.prefix + "message.group.id.")
		s.rest(s.prefix + "fifo.")
	}
	if !s.Format.Payload.IsBinary() { // this sink does not pass a string to the converter
		s.Format.ValueConverter = "string"
	}
	s.warn("a filter policy can read only the headers that have an attribute of their own; list those that it uses in sns.attributes")
}
