package dev.outrider.migration;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.sql.SQLException;
import org.flywaydb.core.api.callback.Callback;
import org.flywaydb.core.api.callback.Context;
import org.flywaydb.core.api.callback.Event;
import org.jspecify.annotations.Nullable;
import org.springframework.jdbc.UncategorizedSQLException;

/**
 * Applies the Outrider migrations after the application's, as Flyway's database user. A callback
 * takes no version numbers and adds no rows to Flyway's history.
 *
 * <p>The callback is a dynamic proxy because the methods of {@link Callback} have different binary
 * signatures in the Flyway versions of Spring Boot 3.5 and 4.
 */
public final class FlywayCallback implements InvocationHandler {
  private final Migrations migrations;

  private FlywayCallback(Migrations migrations) {
    this.migrations = migrations;
  }

  /** Creates the callback. */
  public static Callback of(Migrations migrations) {
    migrations.tryToLocate(); // before Flyway holds connections of the pool
    return (Callback) Proxy.newProxyInstance(
        Callback.class.getClassLoader(), new Class<?>[] {Callback.class},
        new FlywayCallback(migrations));
  }

  @Override
  public @Nullable Object invoke(Object proxy, Method method, Object[] arguments) throws Throwable {
    return switch (method.getName()) {
      case "supports" -> arguments[0] == Event.AFTER_MIGRATE;
      case "canHandleInTransaction" -> false;
      case "handle" -> handle((Context) arguments[1]);
      case "getCallbackName", "toString" -> "outrider";
      case "equals" -> proxy == arguments[0];
      case "hashCode" -> hashCode();
      default -> InvocationHandler.invokeDefault(proxy, method, arguments);
    };
  }

  private @Nullable Void handle(Context context) {
    try {
      migrations.apply(context.getConnection());
      return null;
    } catch (SQLException e) {
      throw new UncategorizedSQLException("Outrider migrations", null, e);
    }
  }
}
