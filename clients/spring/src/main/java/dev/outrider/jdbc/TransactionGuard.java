package dev.outrider.jdbc;

import java.lang.reflect.Method;
import java.util.Objects;
import javax.sql.DataSource;
import org.springframework.core.Ordered;
import org.springframework.jdbc.datasource.ConnectionHolder;
import org.springframework.transaction.IllegalTransactionStateException;
import org.springframework.transaction.TransactionExecution;
import org.springframework.transaction.TransactionExecutionListener;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ReflectionUtils;

/**
 * Refuses a write that would not commit atomically with the application's data.
 *
 * <p>Spring reports a transaction as active during its {@code afterCommit} callbacks. To recognize
 * that phase, the guard must be a listener of the transaction manager. Spring Boot registers it
 * with the transaction managers that it configures.
 */
public final class TransactionGuard implements TransactionExecutionListener {
  private static final Method TRANSACTION_ACTIVE =
      Objects.requireNonNull(
          ReflectionUtils.findMethod(ConnectionHolder.class, "isTransactionActive"));

  static {
    ReflectionUtils.makeAccessible(TRANSACTION_ACTIVE);
  }

  @Override
  public void beforeCommit(TransactionExecution transaction) {
    if (transaction.isNewTransaction()
        && TransactionSynchronizationManager.isSynchronizationActive()) {
      TransactionSynchronizationManager.registerSynchronization(new CommitMarker());
    }
  }

  static void require(DataSource dataSource, String operation) {
    if (!TransactionSynchronizationManager.isActualTransactionActive()) {
      throw new IllegalTransactionStateException(
          operation + " requires a transaction: call it from a @Transactional method of another"
              + " bean, or in a TransactionTemplate, on the thread that began the transaction");
    }
    if (hasEnded()) {
      throw new IllegalTransactionStateException(
          operation + " was called after the transaction ended: use @EventListener or"
              + " @TransactionalEventListener(phase = BEFORE_COMMIT)");
    }
    if (TransactionSynchronizationManager.isCurrentTransactionReadOnly()) {
      throw new IllegalTransactionStateException(
          operation + " was called in a read-only transaction: remove readOnly = true");
    }
    if (!(TransactionSynchronizationManager.getResource(dataSource) instanceof ConnectionHolder held
        && isTransactional(held))) {
      throw new IllegalTransactionStateException(
          operation + " was called in a transaction that does not include Outrider's DataSource:"
              + " use the transaction manager of that DataSource, or declare a "
              + Database.class.getName() + " bean for this one");
    }
  }

  private static boolean hasEnded() {
    // Spring clears the synchronizations before it runs AFTER_COMMIT listeners.
    if (!TransactionSynchronizationManager.isSynchronizationActive()) {
      return true;
    }
    for (var synchronization : TransactionSynchronizationManager.getSynchronizations()) {
      if (synchronization instanceof CommitMarker marker && marker.committed) {
        return true;
      }
    }
    return false;
  }

  /**
   * Distinguishes a transaction's connection from one that JdbcTemplate borrowed during another
   * resource's transaction. A borrowed connection is synchronized but not active; JPA's is neither.
   * The autocommit flag cannot tell them apart, because a pool may disable autocommit.
   */
  private static boolean isTransactional(ConnectionHolder holder) {
    return !holder.isSynchronizedWithTransaction()
        || Boolean.TRUE.equals(ReflectionUtils.invokeMethod(TRANSACTION_ACTIVE, holder));
  }

  private static final class CommitMarker implements TransactionSynchronization {
    private boolean committed;

    @Override
    public int getOrder() {
      return Ordered.HIGHEST_PRECEDENCE;
    }

    @Override
    public void afterCommit() {
      committed = true;
    }
  }
}
