package dev.outrider.task;

import dev.outrider.OutboxListener;
import java.lang.reflect.Method;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.springframework.aop.framework.AopProxyUtils;
import org.springframework.aop.scope.ScopedProxyUtils;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.util.ClassUtils;

/**
 * Refuses a bean whose methods the search for listeners and handlers has missed.
 *
 * <p>That search runs once, during the start. It creates lazy beans, but it knows such a bean only
 * by its declared type, and it cannot know a bean that is registered later. A missed listener,
 * failure handler or schedule would lose work without an error. A missed ordinary handler is
 * accepted, because its tasks wait.
 */
public final class LateBeanCheck implements BeanPostProcessor, SmartInitializingSingleton {
  private record Created(String name, Class<?> beanClass) {}

  private final ConfigurableListableBeanFactory beans;
  private final Set<Created> unchecked = ConcurrentHashMap.newKeySet();
  private final Set<Created> accepted = ConcurrentHashMap.newKeySet();
  private volatile boolean started;

  /** Creates an instance that finds the listeners and handlers among the beans. */
  public LateBeanCheck(ConfigurableListableBeanFactory beans) {
    this.beans = beans;
  }

  @Override
  public Object postProcessAfterInitialization(Object bean, String name) {
    if (!beans.containsBeanDefinition(name) || ScopedProxyUtils.isScopedTarget(name)) {
      return bean;
    }
    Class<?> beanClass = ClassUtils.getUserClass(AopProxyUtils.ultimateTargetClass(bean));
    var created = new Created(name, beanClass);
    if (!started) {
      unchecked.add(created);
    } else if (!accepted.contains(created)) {
      check(name, beanClass);
      accepted.add(created);
    }
    return bean;
  }

  @Override
  public void afterSingletonsInstantiated() {
    // These calls complete both searches, if this bean is initialized first.
    beans.getBean(OutboxListeners.class).names();
    beans.getBean(TaskHandlers.class).types();
    started = true;
    unchecked.forEach(created -> check(created.name(), created.beanClass()));
    unchecked.clear();
  }

  private void check(String name, Class<?> beanClass) {
    if (!beans.getBean(OutboxListeners.class).hasFound(name)) {
      AnnotatedMethod.methodsOf(beanClass, OutboxListener.class)
          .forEach((method, _) -> refuse(name, "@OutboxListener", method));
    }
    if (!beans.getBean(TaskHandlers.class).hasFound(name)) {
      AnnotatedMethod.methodsOf(beanClass, OnTaskFailed.class)
          .forEach((method, _) -> refuse(name, "@OnTaskFailed", method));
      AnnotatedMethod.methodsOf(beanClass, TaskHandler.class).forEach((method, handler) -> {
        if (!handler.cron().isEmpty() || !handler.every().isEmpty()) {
          refuse(name, "the recurring @TaskHandler", method);
        }
      });
    }
  }

  private static void refuse(String name, String annotation, Method method) {
    throw new IllegalStateException(("%s %s would never run, because the bean \"%s\" was created"
        + " after Outrider had searched for such methods; define the bean before the start, and"
        + " either add @Lazy(false) or declare it with its own class instead of a supertype")
        .formatted(annotation, ClassUtils.getQualifiedMethodName(method), name));
  }
}
