package example.poller;

import java.nio.charset.StandardCharsets;
import java.time.Instant;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.scheduling.annotation.Scheduled;
import org.springframework.stereotype.Component;
import org.springframework.transaction.annotation.Transactional;

/** Sends the rows of the Kafka channel. Its messages have no event ID. */
@Component
@ConditionalOnProperty(name = "poller.enabled", matchIfMissing = true)
class Poller {
  private final Outbox outbox;
  private final KafkaTemplate<String, String> kafka;
  private final String prefix;

  Poller(Outbox outbox, KafkaTemplate<String, String> kafka, @Value("${topic}") String prefix) {
    this.outbox = outbox;
    this.kafka = kafka;
    this.prefix = prefix;
  }

  @Scheduled(fixedDelay = 500)
  @Transactional
  void publish() {
    for (var message : outbox.findTop100ByStatusAndChannelOrderById("READY", "KAFKA")) {
      var topic = prefix + "." + message.eventType;
      var record = new ProducerRecord<>(topic, message.customerId, message.payload);
      record.headers().add("eventType", message.eventType.getBytes(StandardCharsets.UTF_8));
      kafka.send(record).join();
      message.status = "SENT";
      message.sentAt = Instant.now();
    }
  }
}
