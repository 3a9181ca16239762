package example.poller;

import jakarta.persistence.Entity;
import jakarta.persistence.GeneratedValue;
import jakarta.persistence.GenerationType;
import jakarta.persistence.Id;
import java.time.Instant;

@Entity
class OutboxMessage {
  @Id
  @GeneratedValue(strategy = GenerationType.IDENTITY)
  Long id;

  String channel;
  String eventType;
  Long orderId;
  String customerId;
  String payload;
  String status = "READY";
  Instant createdAt = Instant.now();
  Instant sentAt;

  OutboxMessage() {}

  OutboxMessage(String channel, String eventType, long orderId, String customerId) {
    this.channel = channel;
    this.eventType = eventType;
    this.orderId = orderId;
    this.customerId = customerId;
    this.payload =
        "{\"order\":%d,\"event\":\"%s\",\"via\":\"%s\"}".formatted(orderId, eventType, channel);
  }
}
