package dev.outrider.autoconfigure;

import dev.outrider.jdbc.TransactionGuard;
import java.util.ArrayList;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.transaction.ConfigurableTransactionManager;

/**
 * Adds the guard to every transaction manager bean. Spring Boot would add a listener bean only to
 * the managers that it creates itself.
 */
final class TransactionGuardPostProcessor implements BeanPostProcessor {
  @Override
  public Object postProcessAfterInitialization(Object bean, String name) {
    if (bean instanceof ConfigurableTransactionManager manager) {
      // The application's collection may be immutable.
      var listeners = new ArrayList<>(manager.getTransactionExecutionListeners());
      listeners.removeIf(TransactionGuard.class::isInstance);
      listeners.add(0, new TransactionGuard());
      manager.setTransactionExecutionListeners(listeners);
    }
    return bean;
  }
}
