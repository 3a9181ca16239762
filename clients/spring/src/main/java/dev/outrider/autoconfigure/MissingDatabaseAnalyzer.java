package dev.outrider.autoconfigure;

import dev.outrider.Outbox;
import dev.outrider.inbox.Inbox;
import dev.outrider.jdbc.Database;
import java.util.Arrays;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.NoSuchBeanDefinitionException;
import org.springframework.boot.diagnostics.AbstractFailureAnalyzer;
import org.springframework.boot.diagnostics.FailureAnalysis;
import org.springframework.core.annotation.Order;

/** Explains a start that fails because Outrider has no data source, as with R2DBC alone. */
@Order(0) // before Spring Boot's analysis of a missing bean
final class MissingDatabaseAnalyzer extends AbstractFailureAnalyzer<NoSuchBeanDefinitionException> {
  private final BeanFactory beans;

  MissingDatabaseAnalyzer(BeanFactory beans) {
    this.beans = beans;
  }

  @Override
  protected @Nullable FailureAnalysis analyze(
      Throwable failure, NoSuchBeanDefinitionException cause) {
    if (!Arrays.asList(Database.class, Outbox.class, Inbox.class).contains(cause.getBeanType())
        || cause.getNumberOfBeansFound() > 0
        || !beans.containsBean(OutriderAutoConfiguration.class.getName())) { // as in a test slice
      return null;
    }
    return new FailureAnalysis(
        "Outrider needs one JDBC DataSource, but the application has none, or several without a"
            + " primary one. Spring Boot creates none if the application has R2DBC.",
        "Declare a DataSource bean and its transaction manager, or select one of several with a "
            + Database.class.getName() + " bean. Outrider cannot join a reactive transaction"
            + " (R2DBC), or @Transactional on a suspending function: one JDBC transaction must"
            + " contain both your own write and Outrider's.",
        cause);
  }
}
