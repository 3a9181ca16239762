package dev.outrider.migration;

import java.sql.SQLException;
import org.flywaydb.core.api.callback.Callback;
import org.flywaydb.core.api.callback.Context;
import org.flywaydb.core.api.callback.Event;
import org.jspecify.annotations.Nullable;
import org.springframework.jdbc.UncategorizedSQLException;

/**
 * Applies the Outrider migrations after the application's, as Flyway's database user. A callback
 * takes no version numbers and adds no rows to Flyway's history.
 */
public final class FlywayCallback implements Callback {
  private final Migrations migrations;

  public FlywayCallback(Migrations migrations) {
    this.migrations = migrations;
  }

  @Override
  public boolean supports(Event event, @Nullable Context context) {
    return event == Event.AFTER_MIGRATE;
  }

  @Override
  public boolean canHandleInTransaction(Event event, Context context) {
    return false;
  }

  @Override
  public void handle(Event event, Context context) {
    try {
      migrations.apply(context.getConnection());
    } catch (SQLException e) {
      throw new UncategorizedSQLException("Outrider migrations", null, e);
    }
  }

  @Override
  public String getCallbackName() {
    return "outrider";
  }
}
