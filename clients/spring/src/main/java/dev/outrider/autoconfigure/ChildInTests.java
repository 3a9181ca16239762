package dev.outrider.autoconfigure;

import dev.outrider.jdbc.Database;
import dev.outrider.jdbc.Dialect;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.context.ApplicationContext;
import org.springframework.dao.DataAccessException;
import org.springframework.jdbc.core.ConnectionCallback;
import org.springframework.jdbc.core.JdbcTemplate;

/**
 * Decides whether the child process starts with the context of a test. By default it does not,
 * because Spring keeps such contexts alive, and their children would take the work of later tests.
 */
final class ChildInTests {
  private static final Log LOG = LogFactory.getLog(OutriderEmbeddedAutoConfiguration.class);
  /** The name of the bean that AutoConfigureDelivery imports, which starts its own children. */
  private static final String DELIVERY = "dev.outrider.test.Delivery";

  private ChildInTests() {}

  static boolean starts(
      ApplicationContext context, OutriderEmbeddedProperties embedded,
      ObjectProvider<Database> database) {
    if (context.containsBean(DELIVERY)) {
      return false;
    }
    if (!Boolean.TRUE.equals(embedded.getEnabled())) {
      LOG.info("Outrider delivers no events or tasks in this test; add @AutoConfigureDelivery, or"
          + " set outrider.embedded.enabled=true");
      return false;
    }
    if (database.stream().allMatch(ChildInTests::isUnsupported)) {
      LOG.info("Outrider delivers no events or tasks in this test, because it has no PostgreSQL,"
          + " MySQL or MariaDB database");
      return false;
    }
    return true;
  }

  private static boolean isUnsupported(Database database) {
    try {
      return Boolean.FALSE.equals(new JdbcTemplate(database.dataSource())
          .execute((ConnectionCallback<Boolean>) Dialect::supports));
    } catch (DataAccessException e) {
      return false; // the start waits for the database, and reports the error
    }
  }
}
