package dev.outrider.inbox;

import java.lang.reflect.Method;
import java.util.Objects;
import javax.sql.DataSource;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.support.AopUtils;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.core.annotation.AnnotationUtils;
import org.springframework.transaction.NoTransactionException;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.interceptor.TransactionAspectSupport;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ClassUtils;
import org.springframework.util.function.SingletonSupplier;

/** Runs an {@link Idempotent} method and its inbox entry in one transaction. */
final class IdempotentInterceptor implements MethodInterceptor {
  private final BeanFactory beans;
  private final SingletonSupplier<Inbox> inbox;
  private final SingletonSupplier<PlatformTransactionManager> transactions;

  IdempotentInterceptor(BeanFactory beans) {
    this.beans = beans;
    inbox = SingletonSupplier.of(() -> beans.getBean(Inbox.class));
    // With Kafka transactions there are two managers, and the database's has the default name.
    transactions = SingletonSupplier.of(() -> beans
        .getBeanProvider(PlatformTransactionManager.class)
        .getIfUnique(() -> beans.getBean("transactionManager", PlatformTransactionManager.class)));
  }

  /** Fails if a bean is missing, or if the method's transaction cannot include the inbox. */
  void check(Class<?> beanClass, Method method) {
    DataSource own = inbox.obtain().database().dataSource();
    transactions.obtain();
    IdempotentTransactions.requireSameDataSource(beans, beanClass, method, own);
  }

  @Override
  public @Nullable Object invoke(MethodInvocation invocation) throws Throwable {
    Class<?> beanClass = AopUtils.getTargetClass(Objects.requireNonNull(invocation.getThis()));
    Method method = AopUtils.getMostSpecificMethod(invocation.getMethod(), beanClass);
    Idempotent annotation =
        Objects.requireNonNull(AnnotationUtils.findAnnotation(method, Idempotent.class));
    CurrentMessage message = CurrentMessage.get();
    if (message == null) {
      throw new IllegalStateException(
          "@Idempotent " + ClassUtils.getQualifiedMethodName(method) + " was called without a"
              + " message. Batch listeners and containers created after startup must use"
              + " Inbox.once; in a test, use CurrentMessage.run");
    }
    String id = idOf(message, annotation);

    // Inside a transaction of another data source, the record would commit before the work.
    boolean nested = TransactionSynchronizationManager.isActualTransactionActive();
    if (nested) {
      inbox.obtain().database()
          .requireTransaction("@Idempotent " + ClassUtils.getQualifiedMethodName(method));
    } else {
      IdempotentTransactions.requireNoHiddenTransaction(method);
    }
    TransactionStatus transaction =
        transactions.obtain().getTransaction(TransactionDefinition.withDefaults());
    Object result;
    try {
      boolean isNew = id == null || inbox.obtain().record(annotation.value(), id);
      result = isNew ? invocation.proceed() : null;
      if (isNew && message.isHandled(result)) {
        inbox.obtain().requireIntactTransaction();
      }
    } catch (Throwable failure) {
      try {
        rollBack(transaction, nested);
      } catch (RuntimeException e) {
        failure.addSuppressed(e);
      }
      throw failure;
    }
    if (message.isHandled(result)) {
      transactions.obtain().commit(transaction);
    } else {
      rollBack(transaction, nested);
    }
    return result;
  }

  private static @Nullable String idOf(CurrentMessage message, Idempotent annotation) {
    try {
      return message.id();
    } catch (MissingIdException e) {
      if (annotation.allowMissingId()) {
        return null;
      }
      throw e;
    }
  }

  private void rollBack(TransactionStatus transaction, boolean nested) {
    transactions.obtain().rollback(transaction);
    if (!nested && transaction.isNewTransaction()) {
      return;
    }
    // Otherwise @Transactional would try to commit after a checked exception or a returned outcome,
    // and would replace it with an UnexpectedRollbackException.
    try {
      TransactionAspectSupport.currentTransactionStatus().setRollbackOnly();
    } catch (NoTransactionException expected) {
      // The transaction has another owner, and is already marked for rollback.
    }
  }
}
