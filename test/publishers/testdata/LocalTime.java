import java.net.URI;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.sql.Timestamp;
import java.util.UUID;

/**
 * An application and its scheduler that send the JVM's clock to TIMESTAMP columns. The arguments
 * are the JDBC URL, the table, and the URL that the scheduler calls, which is empty to disable it.
 */
class LocalTime {
  private static final String TASKS = "website_category_classification_outbox";

  public static void main(String[] args) throws Exception {
    boolean tasks = args[1].equals(TASKS);
    Thread scheduler = new Thread(() -> {
      try (Connection db = DriverManager.getConnection(args[0])) {
        for (; ; Thread.sleep(50)) {
          if (tasks) {
            runTask(db, args[2]);
          } else {
            publish(db, args[2]);
          }
        }
      } catch (Exception e) {
        e.printStackTrace();
        System.exit(1);
      }
    });
    if (!args[2].isEmpty()) {
      scheduler.start();
    }
    try (Connection db = DriverManager.getConnection(args[0])) {
      for (; ; Thread.sleep(500)) {
        prepare(db, tasks
            ? "insert into " + TASKS + " values (uuid_to_bin(?), uuid_to_bin(uuid()), 'PENDING', 0, null, null, ?, 0)"
            : "insert into order_outbox (event_id, aggregate_type, aggregate_id, event_type, payload, status, created_at)"
                + " values (?, 'order', uuid(), 'Placed', '{}', 'PENDING', ?)",
            UUID.randomUUID().toString(), minutesAgo(0)).executeUpdate();
      }
    }
  }

  private static void runTask(Connection db, String api) throws Exception {
    var due = prepare(db, "select bin_to_uuid(id), version from " + TASKS
        + " where status = 'PENDING' and (attempted_at is null or attempted_at < ?) or status = 'PROCESSING' and attempted_at < ?"
        + " order by attempted_at, created_at limit 1", minutesAgo(10), minutesAgo(5)).executeQuery();
    if (!due.next()) {
      return;
    }
    String id = due.getString(1);
    long version = due.getLong(2);
    String update = "update " + TASKS + " set version = version + 1, %s where id = uuid_to_bin(?) and version = ?";
    if (prepare(db, update.formatted("status = 'PROCESSING', attempt_count = attempt_count + 1, attempted_at = ?"),
        minutesAgo(0), id, version).executeUpdate() == 1) {
      URI.create(api).toURL().openStream().close();
      prepare(db, update.formatted("status = 'COMPLETED'"), id, version + 1).executeUpdate();
    }
  }

  private static void publish(Connection db, String api) throws Exception {
    var pending = prepare(db, "select id from order_outbox where status = 'PENDING' order by id limit 100").executeQuery();
    while (pending.next()) {
      URI.create(api).toURL().openStream().close();
      prepare(db, "update order_outbox set status = 'PUBLISHED', published_at = ? where id = ?", minutesAgo(0), pending.getLong(1)).executeUpdate();
    }
  }

  private static Timestamp minutesAgo(int minutes) {
    return new Timestamp(System.currentTimeMillis() - minutes * 60_000L);
  }

  private static PreparedStatement prepare(Connection db, String sql, Object... values) throws SQLException {
    PreparedStatement statement = db.prepareStatement(sql);
    for (int i = 0; i < values.length; i++) {
      statement.setObject(i + 1, values[i]);
    }
    return statement;
  }
}
