package dev.outrider.jdbc;

import java.lang.reflect.Method;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import javax.sql.DataSource;
import org.apache.commons.logging.LogFactory;
import org.jspecify.annotations.Nullable;
import org.springframework.jdbc.core.ConnectionCallback;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource;
import org.springframework.util.ReflectionUtils;

/** Reports the targets to which an {@link AbstractRoutingDataSource} writes, without any SQL. */
public final class Routes {
  private static final long INTERVAL_NANOS = Duration.ofHours(1).toNanos();
  private static final int MAX_REPORTS = 1000;
  private static final Method TARGET = Objects.requireNonNull(
      ReflectionUtils.findMethod(AbstractRoutingDataSource.class, "determineTargetDataSource"));

  static {
    ReflectionUtils.makeAccessible(TARGET);
  }

  /** A write. The URL is that of its connection, which can predate the choice of the target. */
  public record Write(DataSource target, String url, String table) {}

  private final DataSource dataSource;
  private final Consumer<Write> listener;
  private final Set<List<Object>> reported = ConcurrentHashMap.newKeySet();
  private volatile long since = System.nanoTime();

  Routes(DataSource dataSource, Consumer<Write> listener) {
    this.dataSource = dataSource;
    this.listener = listener;
  }

  /** Reports whether a data source routes, or wraps one that does. */
  public static boolean exist(DataSource dataSource) {
    return router(dataSource) != null;
  }

  /** Returns the current thread's target, or the argument if it does not route. */
  public static DataSource target(DataSource dataSource) {
    AbstractRoutingDataSource router = router(dataSource);
    return router == null ? dataSource
        : target((DataSource) Objects.requireNonNull(ReflectionUtils.invokeMethod(TARGET, router)));
  }

  private static @Nullable AbstractRoutingDataSource router(DataSource dataSource) {
    try {
      return dataSource.isWrapperFor(AbstractRoutingDataSource.class)
          ? dataSource.unwrap(AbstractRoutingDataSource.class)
          : null;
    } catch (SQLException | RuntimeException e) {
      return null; // some pools do not implement these methods
    }
  }

  /** Reports the first write of each hour to a target's table. It never fails the write. */
  void written(Table table) {
    if (System.nanoTime() - since > INTERVAL_NANOS) {
      since = System.nanoTime();
      reported.clear();
    }
    try {
      DataSource target = target(dataSource);
      if (reported.size() < MAX_REPORTS && reported.add(List.of(target, table))) {
        String url = new JdbcTemplate(dataSource)
            .execute((ConnectionCallback<String>) connection -> connection.getMetaData().getURL());
        listener.accept(new Write(target, String.valueOf(url), table.sqlName));
      }
    } catch (RuntimeException e) {
      LogFactory.getLog(Routes.class).debug("cannot determine the target of a write", e);
    }
  }
}
