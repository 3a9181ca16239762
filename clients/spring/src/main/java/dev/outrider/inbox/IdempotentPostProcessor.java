package dev.outrider.inbox;

import java.lang.reflect.Method;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.springframework.aop.framework.AopProxyUtils;
import org.springframework.aop.framework.autoproxy.AbstractBeanFactoryAwareAdvisingPostProcessor;
import org.springframework.aop.support.DefaultPointcutAdvisor;
import org.springframework.aop.support.annotation.AnnotationMatchingPointcut;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.core.MethodIntrospector;
import org.springframework.core.Ordered;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.util.ReflectionUtils.MethodFilter;

/**
 * Validates and intercepts {@link Idempotent} methods. Its advice is the innermost, so it joins the
 * transaction of {@code @Transactional}, and runs again for each retry.
 */
@SuppressWarnings("serial")
public final class IdempotentPostProcessor extends AbstractBeanFactoryAwareAdvisingPostProcessor
    implements SmartInitializingSingleton {
  private final IdempotentInterceptor interceptor;
  private final Queue<Runnable> checks = new ConcurrentLinkedQueue<>();
  private volatile boolean started;
  private volatile boolean used;
  private volatile boolean usedByListeners;

  /** Creates an instance that finds the inbox and the transaction manager among the beans. */
  public IdempotentPostProcessor(BeanFactory beans) {
    interceptor = new IdempotentInterceptor(beans);
    advisor = new DefaultPointcutAdvisor(
        new AnnotationMatchingPointcut(null, Idempotent.class, true), interceptor);
    setProxyTargetClass(true);
    // The post-processors that register listeners have the lowest precedence, and need the proxy.
    setOrder(Ordered.LOWEST_PRECEDENCE - 10);
  }

  @Override
  public Object postProcessAfterInitialization(Object bean, String beanName) {
    Class<?> beanClass = AopProxyUtils.ultimateTargetClass(bean);
    if (!isEligible(beanClass)) {
      return bean;
    }
    MethodFilter annotated =
        method -> AnnotatedElementUtils.hasAnnotation(method, Idempotent.class);
    Set<Method> methods = MethodIntrospector.selectMethods(beanClass, annotated);
    for (Method method : methods) {
      used = true;
      if (!started) { // a later bean is checked at each call
        checks.add(() -> interceptor.check(beanClass, method));
      }
      if (IdempotentMethods.validate(beanClass, method)) {
        usedByListeners = true;
      }
    }
    return super.postProcessAfterInitialization(bean, beanName);
  }

  @Override
  public void afterSingletonsInstantiated() {
    started = true;
    checks.forEach(Runnable::run);
    checks.clear();
  }

  boolean isUsed() {
    return used;
  }

  boolean isUsedByListeners() {
    return usedByListeners;
  }
}
