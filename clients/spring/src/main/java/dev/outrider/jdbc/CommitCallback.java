package dev.outrider.jdbc;

import java.util.function.Consumer;
import org.springframework.core.Ordered;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** Reports that a write to a table has committed. Spring registers equal callbacks only once. */
record CommitCallback(Consumer<Table> listener, Table table) implements TransactionSynchronization {
  void register() {
    if (TransactionSynchronizationManager.isSynchronizationActive()) {
      TransactionSynchronizationManager.registerSynchronization(this);
    }
  }

  /** Precedes the application's callbacks, which can be slow or fail. */
  @Override
  public int getOrder() {
    return Ordered.HIGHEST_PRECEDENCE;
  }

  @Override
  public void afterCommit() {
    listener.accept(table);
  }
}
