package dev.outrider.jdbc;

import jakarta.persistence.EntityManager;
import org.springframework.dao.DataAccessException;
import org.springframework.orm.jpa.EntityManagerFactoryInfo;
import org.springframework.orm.jpa.EntityManagerFactoryUtils;
import org.springframework.orm.jpa.EntityManagerHolder;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/**
 * Writes the pending JPA changes of the current transaction. JPA normally delays an UPDATE, and
 * therefore its row lock, until the commit. Two transactions could then insert their events in one
 * order and update the aggregate in the other.
 */
final class JpaFlush {
  private JpaFlush() {}

  static void flush() {
    // A flush can bind further resources, so iterate over a copy.
    for (Object key : TransactionSynchronizationManager.getResourceMap().keySet().toArray()) {
      if (TransactionSynchronizationManager.getResource(key) instanceof EntityManagerHolder holder
          && holder.getEntityManager().isJoinedToTransaction()
          && !inEntityCallback()) {
        flush(holder.getEntityManager(), key);
      }
    }
  }

  private static void flush(EntityManager entities, Object factory) {
    try {
      entities.flush();
    } catch (RuntimeException e) {
      DataAccessException translated =
          factory instanceof EntityManagerFactoryInfo info && info.getJpaDialect() != null
              ? info.getJpaDialect().translateExceptionIfPossible(e)
              : EntityManagerFactoryUtils.convertJpaAccessExceptionIfPossible(e);
      throw translated == null ? e : translated;
    }
  }

  /** A flush from a callback such as PostUpdate would run the callback's own action again. */
  private static boolean inEntityCallback() {
    return StackWalker.getInstance().walk(frames -> frames
        .map(StackWalker.StackFrame::getClassName)
        .anyMatch(name -> name.startsWith("org.hibernate.event.")
            || name.startsWith("org.hibernate.action.")
            || name.startsWith("org.eclipse.persistence.descriptors.")));
  }
}
