package example.websites;

import jakarta.persistence.Entity;
import jakarta.persistence.EnumType;
import jakarta.persistence.Enumerated;
import jakarta.persistence.Id;
import jakarta.persistence.Table;
import jakarta.persistence.Version;
import java.time.Instant;
import java.util.UUID;

/** The application inserts this row. Outrider makes all later changes. */
@Entity
@Table(name = "website_category_classification_outbox")
class ClassificationTask {
  enum Status { PENDING, PROCESSING, COMPLETED, FAILED }

  @Id private UUID id = UUID.randomUUID();
  private UUID websiteId;

  @Enumerated(EnumType.STRING)
  private Status status = Status.PENDING;

  private int attemptCount;
  private Instant attemptedAt;
  private String lastErrorMessage;
  private Instant createdAt = Instant.now();
  @Version private long version;

  protected ClassificationTask() {}

  ClassificationTask(Website website) {
    websiteId = website.id();
  }

  UUID websiteId() {
    return websiteId;
  }
}
