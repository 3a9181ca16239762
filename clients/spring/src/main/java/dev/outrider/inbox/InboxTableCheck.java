package dev.outrider.inbox;

import dev.outrider.jdbc.Database;
import dev.outrider.jdbc.Routes;
import dev.outrider.jdbc.Table;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.core.task.SimpleAsyncTaskExecutor;

/** Checks that the inbox's table exists. */
public final class InboxTableCheck {
  private static final Log LOG = LogFactory.getLog(InboxTableCheck.class);
  private static final int TIMEOUT_SECONDS = 10;

  private enum Result { FOUND, MISSING, UNCERTAIN }

  private final Supplier<Inbox> inbox;

  /** Creates an instance without connecting. */
  public InboxTableCheck(Supplier<Inbox> inbox) {
    this.inbox = inbox;
  }

  /** Throws if the table is certainly missing. Any other problem is a warning. */
  void run() {
    Database database = inbox.get().database();
    var executor = new SimpleAsyncTaskExecutor("outrider-inbox-check-");
    executor.setDaemon(true);
    Result result;
    try {
      result = CompletableFuture.supplyAsync(() -> find(database), executor)
          .orTimeout(TIMEOUT_SECONDS, TimeUnit.SECONDS).join();
    } catch (CompletionException e) {
      LOG.warn("Cannot check that inbox_events exists for @Idempotent methods: " + e.getCause());
      return;
    }
    if (result == Result.FOUND) {
      return;
    }
    String problem = "@Idempotent methods need " + database.name(Table.INBOX) + " of the set"
        + " inbox, which was not found: " + database.remedyForMissing(Table.INBOX);
    if (result == Result.MISSING) {
      throw new IllegalStateException(problem);
    }
    LOG.warn(problem);
  }

  private static Result find(Database database) {
    if (database.exists(Table.INBOX)) {
      return Result.FOUND;
    }
    return Routes.exist(database.dataSource()) || mayBeInTenantSchema(database)
        ? Result.UNCERTAIN
        : Result.MISSING;
  }

  /** Hibernate, for example, can select a schema for each message without a routing data source. */
  private static boolean mayBeInTenantSchema(Database database) {
    String sql = "select 1 from information_schema.tables where table_name = 'inbox_events'";
    return database.schema() == null && !database.query(Table.INBOX, sql, (row, n) -> n).isEmpty();
  }
}
