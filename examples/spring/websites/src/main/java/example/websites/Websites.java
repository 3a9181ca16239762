package example.websites;

import jakarta.persistence.EntityManager;
import java.util.UUID;
import org.springframework.stereotype.Repository;
import org.springframework.transaction.annotation.Transactional;

@Repository
@Transactional
class Websites {
  private final EntityManager entities;

  Websites(EntityManager entities) {
    this.entities = entities;
  }

  /** Commits the website and its task together. */
  void add(String url) {
    var website = new Website(url);
    entities.persist(website);
    entities.persist(new ClassificationTask(website));
  }

  /** Returns null if the task or its website has been deleted. */
  Website ofTask(UUID taskId) {
    var task = entities.find(ClassificationTask.class, taskId);
    return task == null ? null : entities.find(Website.class, task.websiteId());
  }

  /** Keeps the first result if two attempts overlap. */
  void setCategory(Website website, String category) {
    entities
        .createQuery("update Website set category = :category where id = :id and category is null")
        .setParameter("category", category)
        .setParameter("id", website.id())
        .executeUpdate();
  }
}
