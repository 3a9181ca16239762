package dev.outrider.inbox;

import static org.springframework.transaction.support.TransactionSynchronizationUtils.unwrapResourceIfNecessary;

import java.lang.reflect.Method;
import javax.sql.DataSource;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.annotation.BeanFactoryAnnotationUtils;
import org.springframework.transaction.NoTransactionException;
import org.springframework.transaction.TransactionManager;
import org.springframework.transaction.interceptor.TransactionAspectSupport;
import org.springframework.transaction.interceptor.TransactionAttribute;
import org.springframework.transaction.interceptor.TransactionAttributeSource;
import org.springframework.transaction.support.AbstractPlatformTransactionManager;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;
import org.springframework.util.StringUtils;

/**
 * Refuses an {@link Idempotent} method whose transaction manager has another data source than the
 * inbox. If that transaction failed to commit, the inbox would skip the retry as a duplicate. A
 * method that names no manager is checked at each call instead, because its caller can begin the
 * transaction. So is one whose manager does not name its data source.
 *
 * <p>The managers of Kafka and RabbitMQ have no data source, and their transactions do not count as
 * active. The record would commit before their messages, so they are refused too.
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
    if (getter == null
        && manager instanceof AbstractPlatformTransactionManager other
        && other.getTransactionSynchronization()
            == AbstractPlatformTransactionManager.SYNCHRONIZATION_NEVER) {
      throw withoutDataSource(method);
    }
  }

  /** Refuses a call inside a {@code @Transactional} method, although no transaction is active. */
  static void requireNoHiddenTransaction(Method method) {
    try {
      if (TransactionAspectSupport.currentTransactionStatus().hasTransaction()) {
        throw withoutDataSource(method);
      }
    } catch (NoTransactionException expected) {
      // The method gets its own transaction.
    }
  }

  private static IllegalStateException withoutDataSource(Method method) {
    return new IllegalStateException(
        "@Idempotent " + ClassUtils.getQualifiedMethodName(method) + " runs in a transaction that"
            + " is not for a DataSource, such as Kafka's. If its commit failed, the retry would be"
            + " skipped as a duplicate. Use the database's transaction manager, and publish with"
            + " Outbox");
  }
}
