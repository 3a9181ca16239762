package dev.outrider.inbox;

import static org.springframework.transaction.support.TransactionSynchronizationUtils.unwrapResourceIfNecessary;

import java.lang.reflect.Method;
import javax.sql.DataSource;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.annotation.BeanFactoryAnnotationUtils;
import org.springframework.transaction.TransactionManager;
import org.springframework.transaction.interceptor.TransactionAttribute;
import org.springframework.transaction.interceptor.TransactionAttributeSource;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;
import org.springframework.util.StringUtils;

/**
 * Refuses an {@link Idempotent} method whose transaction manager has another data source than the
 * inbox. If that transaction failed to commit, the inbox would skip the retry as a duplicate. A
 * method that names no manager is checked at each call instead, because its caller can begin the
 * transaction. So is one whose manager does not name its data source.
 */
final class IdempotentTransactions {
  private IdempotentTransactions() {}

  static void requireSameDataSource(
      BeanFactory beans, Class<?> beanClass, Method method, DataSource own) {
    var attributes = beans.getBeanProvider(TransactionAttributeSource.class).getIfUnique();
    TransactionAttribute declared =
        attributes == null ? null : attributes.getTransactionAttribute(method, beanClass);
    String name = declared == null ? null : declared.getQualifier();
    if (!StringUtils.hasText(name)) {
      return;
    }
    TransactionManager manager =
        BeanFactoryAnnotationUtils.qualifiedBeanOfType(beans, TransactionManager.class, name);
    // The managers of JDBC and JPA have no common type with this method.
    Method getter = ReflectionUtils.findMethod(manager.getClass(), "getDataSource");
    if (getter != null
        && ReflectionUtils.invokeMethod(getter, manager) instanceof DataSource used
        && !unwrapResourceIfNecessary(used).equals(unwrapResourceIfNecessary(own))) {
      throw new IllegalStateException(
          "@Idempotent " + ClassUtils.getQualifiedMethodName(method) + " runs in a transaction of"
              + " another DataSource than the inbox's, so the record would not commit with its"
              + " work. Create inbox_events in that database, and replace the annotation with"
              + " new Inbox(new Database(thatDataSource, null)).once(...)");
    }
  }
}
