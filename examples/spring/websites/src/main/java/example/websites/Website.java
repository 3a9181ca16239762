package example.websites;

import jakarta.persistence.Entity;
import jakarta.persistence.Id;
import jakarta.persistence.Table;
import java.util.UUID;

@Entity
@Table(name = "websites")
class Website {
  @Id private UUID id = UUID.randomUUID();
  private String url;
  private String category;

  protected Website() {}

  Website(String url) {
    this.url = url;
  }

  UUID id() {
    return id;
  }

  String url() {
    return url;
  }

  boolean isClassified() {
    return category != null;
  }
}
