package config

import "testing"

func TestDeadLettersIgnoreThePartitionHeader(t *testing.T) {
	t.Parallel()
	d := Destination{Name: "orders", Kafka: &Kafka{PartitionHeader: "partition_no"}}
	if got := d.DeadLetters().Kafka.PartitionHeader; got != "" || d.Kafka.PartitionHeader != "partition_no" {
		t.Errorf("dead letters have the header %q, and events %q", got, d.Kafka.PartitionHeader)
	}
}
