package example.orders;

import jakarta.persistence.Entity;
import jakarta.persistence.GeneratedValue;
import jakarta.persistence.GenerationType;
import jakarta.persistence.Id;
import jakarta.persistence.Table;
import java.time.Instant;
import java.util.UUID;

/** The application inserts this row. Outrider makes all later changes. */
@Entity
@Table(name = "order_outbox")
class OutboxEvent {
  // A pooled sequence gives each instance its own range, so its IDs would not order the events.
  @Id
  @GeneratedValue(strategy = GenerationType.IDENTITY)
  private Long id;

  private UUID eventId = UUID.randomUUID();
  private String aggregateType = "order";
  private String aggregateId;
  private String eventType;
  private String payload;
  private String status = "PENDING";
  private Instant createdAt = Instant.now();

  protected OutboxEvent() {}

  OutboxEvent(long orderId, String eventType, String payload) {
    this.aggregateId = Long.toString(orderId);
    this.eventType = eventType;
    this.payload = payload;
  }
}
