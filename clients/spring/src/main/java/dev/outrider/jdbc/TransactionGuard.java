package dev.outrider.jdbc;

import java.lang.StackWalker.StackFrame;
import java.lang.reflect.Method;
import java.util.Objects;
import java.util.function.Predicate;
import javax.sql.DataSource;
import org.jspecify.annotations.Nullable;
import org.springframework.core.Ordered;
import org.springframework.jdbc.datasource.ConnectionHolder;
import org.springframework.jdbc.datasource.JdbcTransactionObjectSupport;
import org.springframework.transaction.IllegalTransactionStateException;
import org.springframework.transaction.TransactionExecution;
import org.springframework.transaction.TransactionExecutionListener;
import org.springframework.transaction.support.DefaultTransactionStatus;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionSynchronizationUtils;
import org.springframework.util.ReflectionUtils;

/**
 * Refuses a write that would not commit atomically with the application's data.
 *
 * <p>Spring reports a finished transaction as active during its callbacks, and lets new scopes join
 * it. As a listener of the transaction manager, the guard tracks each transaction from its start.
 * The starter adds the guard to every transaction manager bean. For any other manager, the guard
 * inspects the call stack, which is slower and cannot recognize {@code REQUIRES_NEW}: it refuses
 * every write from a callback that follows a commit or a rollback.
 */
public final class TransactionGuard implements TransactionExecutionListener {
  private static final String RULE =
      ". One JDBC transaction must contain both this call and your own write: ";
  private static final StackWalker STACK =
      StackWalker.getInstance(StackWalker.Option.RETAIN_CLASS_REFERENCE);
  private static final Method TRANSACTION_ACTIVE =
      Objects.requireNonNull(
          ReflectionUtils.findMethod(ConnectionHolder.class, "isTransactionActive"));

  static {
    ReflectionUtils.makeAccessible(TRANSACTION_ACTIVE);
  }

  @Override
  public void afterBegin(TransactionExecution transaction, @Nullable Throwable failure) {
    if (failure == null
        && transaction instanceof DefaultTransactionStatus status
        && status.isNewTransaction()
        && status.isNewSynchronization()
        && status.getTransaction() instanceof JdbcTransactionObjectSupport jdbc
        && jdbc.hasConnectionHolder()) {
      TransactionSynchronizationManager.registerSynchronization(
          new Tracker(jdbc.getConnectionHolder()));
    }
  }

  static void require(DataSource dataSource, String operation) {
    if (!TransactionSynchronizationManager.isActualTransactionActive()) {
      throw new IllegalTransactionStateException(
          operation + " requires a transaction" + RULE + "put both in a @Transactional method of"
              + " another bean, or in one TransactionTemplate, on one thread. @Transactional on a"
              + " suspending function does not count, nor does a reactive transaction (R2DBC)."
              + " In a coroutine, make both writes with JDBC or JPA, in one TransactionTemplate"
              + " inside withContext(Dispatchers.IO)");
    }
    // Spring clears the synchronizations before it runs AFTER_COMMIT listeners.
    if (!TransactionSynchronizationManager.isSynchronizationActive()) {
      throw ended(operation);
    }
    Object resource = TransactionSynchronizationManager.getResource(dataSource);
    Tracker tracker = tracker(resource);
    // A scope that joins a finished transaction has new synchronizations, and thus no tracker.
    if (tracker == null ? calledFrom(TransactionGuard::followsCompletion) : tracker.hasEnded()) {
      throw ended(operation);
    }
    if (TransactionSynchronizationManager.isCurrentTransactionReadOnly()) {
      throw new IllegalTransactionStateException(
          operation + " was called in a read-only transaction: remove readOnly = true");
    }
    if (tracker == null && !(resource instanceof ConnectionHolder held && isTransactional(held))) {
      throw new IllegalTransactionStateException(
          operation + " was called in a transaction that does not include Outrider's DataSource"
              + RULE + "make both in a transaction of that DataSource, or declare a "
              + Database.class.getName() + " bean for this one");
    }
  }

  private static IllegalTransactionStateException ended(String operation) {
    return new IllegalTransactionStateException(
        operation + " was called after the transaction ended" + RULE + "make the call before the"
            + " commit, as @OutboxEvent and @EventListener do. If both are already in a new"
            + " transaction, and its manager is not a bean, call"
            + " manager.addListener(new TransactionGuard())");
  }

  private static @Nullable Tracker tracker(@Nullable Object connection) {
    for (var synchronization : TransactionSynchronizationManager.getSynchronizations()) {
      if (synchronization instanceof Tracker tracker && tracker.connection == connection) {
        return tracker;
      }
    }
    return null;
  }

  private static boolean calledFrom(Predicate<StackFrame> caller) {
    return STACK.walk(frames -> frames.anyMatch(caller));
  }

  private static boolean followsCompletion(StackFrame frame) {
    Class<?> type = frame.getDeclaringClass();
    if (type == TransactionSynchronizationUtils.class) {
      return frame.getMethodName().startsWith("invokeAfter");
    }
    if (TransactionExecutionListener.class.isAssignableFrom(type)) {
      String method = frame.getMethodName();
      return method.equals("afterCommit") || method.equals("afterRollback");
    }
    return followsHibernateCompletion(frame);
  }

  /** Hibernate runs its post-commit listeners before Spring learns of the commit. */
  private static boolean followsHibernateCompletion(StackFrame frame) {
    return frame.getClassName().startsWith("org.hibernate.resource.transaction.")
        && frame.getMethodName().equals("afterCompletionCallback");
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

  /** Follows the transaction of one connection. It runs before all other synchronizations. */
  private static final class Tracker implements TransactionSynchronization {
    private final ConnectionHolder connection;
    private boolean completing;
    private boolean committed;

    Tracker(ConnectionHolder connection) {
      this.connection = connection;
    }

    /** JPA flushes while the transaction completes, and its entity callbacks may still write. */
    boolean hasEnded() {
      return committed || completing && calledFrom(TransactionGuard::followsHibernateCompletion);
    }

    @Override
    public int getOrder() {
      return Ordered.HIGHEST_PRECEDENCE;
    }

    @Override
    public void beforeCompletion() {
      completing = true;
    }

    @Override
    public void afterCommit() {
      committed = true;
    }
  }
}
