package dev.outrider.inbox;

import dev.outrider.jdbc.Database;
import dev.outrider.jdbc.Dialect;
import dev.outrider.jdbc.Table;
import java.nio.charset.StandardCharsets;
import java.sql.SQLException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.springframework.dao.DataAccessException;
import org.springframework.transaction.UnexpectedRollbackException;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/**
 * Records handled events in the transaction that handles them. It protects only the writes of that
 * transaction; pass the event ID to external APIs as an idempotency key.
 */
public final class Inbox {
  private static final int MAX_CHARACTERS = 255;
  private static final int MYSQL_DUPLICATE_KEY = 1062;
  private static final AtomicLong SAVEPOINTS = new AtomicLong();

  private final Database database;
  private final Map<String, Long> dropped = new ConcurrentHashMap<>();
  private final List<Consumer<String>> watchers = new CopyOnWriteArrayList<>();

  /** Uses the table {@code inbox_events} of a database. */
  public Inbox(Database database) {
    this.database = database;
  }

  /**
   * Runs the work in the current transaction, unless the consumer has already handled the event. A
   * concurrent duplicate waits until this transaction ends. If the work throws, the event does not
   * count as handled, even if the caller catches the exception and commits. If the database has
   * aborted the transaction, as after a deadlock, that commit fails.
   *
   * @param consumer a stable name for what is done with the event, of at most 255 characters
   * @param eventId a value that is the same in each delivery, of at most 255 characters
   * @return true if the work ran, and false for a duplicate
   * @throws org.springframework.transaction.IllegalTransactionStateException outside a transaction
   * @throws org.springframework.dao.ConcurrencyFailureException after a deadlock or a serialization
   *     failure; roll back, and handle the message again
   */
  public boolean once(String consumer, String eventId, Runnable work) {
    if (!record(consumer, eventId)) {
      return false;
    }
    String savepoint = markTransaction();
    try {
      work.run();
      requireIntactTransaction();
    } catch (Throwable failure) { // includes the checked exceptions of Kotlin code
      undo(consumer, eventId, savepoint, failure);
      throw failure;
    }
    return true;
  }

  /** Lets the consumer handle an event again, once the current transaction has committed. */
  public void forget(String consumer, String eventId) {
    check("Inbox.forget", consumer, eventId);
    database.update(Table.INBOX, forgetSql(), consumer, eventId);
  }

  /** Returns how many duplicates this instance has skipped for a consumer. */
  public long dropped(String consumer) {
    return dropped.getOrDefault(consumer, 0L);
  }

  /** Reports the name of each consumer that has used this instance, or does so later. */
  void watchConsumers(Consumer<String> watcher) {
    watchers.add(watcher);
    dropped.keySet().forEach(watcher);
  }

  Database database() {
    return database;
  }

  /** Records an event, and returns false if it is a duplicate. */
  boolean record(String consumer, String eventId) {
    check("Inbox.once", consumer, eventId);
    boolean firstUse = dropped.putIfAbsent(consumer, 0L) == null;
    if (firstUse) {
      watchers.forEach(watcher -> watcher.accept(consumer));
    }
    boolean isNew = insert(consumer, eventId);
    if (!isNew) {
      dropped.merge(consumer, 1L, Long::sum);
    }
    return isNew;
  }

  private boolean insert(String consumer, String eventId) {
    try {
      return database.update(Table.INBOX, insertSql(), consumer, eventId) > 0;
    } catch (DataAccessException e) {
      if (database.dialect() == Dialect.MYSQL
          && e.getCause() instanceof SQLException cause
          && cause.getErrorCode() == MYSQL_DUPLICATE_KEY) {
        return false;
      }
      throw e;
    }
  }

  /**
   * Throws if the work has caught a SQL error on PostgreSQL. The commit would then roll back
   * without an exception, and the message would be acknowledged although it had no effect.
   */
  void requireIntactTransaction() {
    if (database.dialect() == Dialect.POSTGRES) {
      database.execute("select 1 -- fails if an earlier error aborted the transaction");
    }
  }

  /**
   * Sets a savepoint on MySQL, and returns its name. After a deadlock, MySQL rolls back and runs
   * later statements in a new transaction, where a DELETE could remove another delivery's record.
   * The work's exception need not reveal the rollback, but the missing savepoint does.
   */
  private @Nullable String markTransaction() {
    if (database.dialect() != Dialect.MYSQL) {
      return null;
    }
    String savepoint = "outrider_inbox_" + SAVEPOINTS.incrementAndGet();
    database.execute("savepoint " + savepoint);
    return savepoint;
  }

  /** Removes this transaction's record of an event. If that fails, it prevents the commit. */
  private void undo(
      String consumer, String eventId, @Nullable String savepoint, Throwable failure) {
    try {
      if (savepoint != null) {
        database.execute("release savepoint " + savepoint);
      }
      database.update(Table.INBOX, forgetSql(), consumer, eventId);
    } catch (RuntimeException e) {
      failure.addSuppressed(e);
      TransactionSynchronizationManager.registerSynchronization(
          new TransactionSynchronization() {
            @Override
            public void beforeCommit(boolean readOnly) {
              throw new UnexpectedRollbackException(
                  "event " + eventId + " failed, and the database aborted the transaction or"
                      + " could not remove the inbox entry",
                  failure);
            }
          });
    }
  }

  String insertSql() {
    return "insert into " + table() + " (consumer, event_id) values (?, ?)"
        + (database.dialect() == Dialect.POSTGRES ? " on conflict do nothing" : "");
  }

  String forgetSql() {
    return "delete from " + table() + " where consumer = ? and event_id = ?";
  }

  private String table() {
    String schema = database.schema();
    return (schema == null ? "" : database.dialect().quote(schema) + ".") + "inbox_events";
  }

  private void check(String operation, String consumer, String eventId) {
    checkName("consumer", consumer);
    checkName("eventId", eventId);
    database.requireTransaction(operation);
  }

  /** Refuses a value that the database would reject, or would confuse with another. */
  static void checkName(String field, String value) {
    String problem;
    if (value == null || value.isEmpty()) {
      problem = "is empty";
    } else if (value.codePointCount(0, value.length()) > MAX_CHARACTERS) {
      problem = "has more than " + MAX_CHARACTERS + " characters";
    } else if (value.indexOf(0) >= 0 || !StandardCharsets.UTF_8.newEncoder().canEncode(value)) {
      problem = "contains a NUL character or invalid Unicode";
    } else if (value.endsWith(" ")) {
      problem = "ends with a space, which MySQL ignores in comparisons";
    } else {
      return;
    }
    throw new IllegalArgumentException("inbox: " + field + " " + problem);
  }
}
