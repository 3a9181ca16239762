package dev.outrider.inbox;

import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.List;
import java.util.stream.Stream;
import org.aopalliance.intercept.MethodInterceptor;
import org.springframework.amqp.core.MessageListener;
import org.springframework.amqp.rabbit.listener.MessageListenerContainer;
import org.springframework.aop.framework.AopConfigException;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.core.NativeDetector;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/**
 * Intercepts a container's listener, and preserves its type and the container's setup. The advice
 * chain cannot serve: it is fixed once the container exists, and TestRabbitTemplate bypasses it.
 */
final class RabbitListenerProxy {
  /** The field that Spring's AMQP 1.0 container calls, then the one that its other ones call. */
  private static final List<String> FIELDS = List.of("proxy", "messageListener");

  private RabbitListenerProxy() {}

  static void install(MessageListenerContainer container, MethodInterceptor interceptor) {
    if (container.getMessageListener() instanceof MessageListener listener) {
      replace(container, listener, create(listener, interceptor));
    }
  }

  private static MessageListener create(MessageListener listener, MethodInterceptor interceptor) {
    var factory = new ProxyFactory(listener);
    factory.addAdvice(interceptor);
    factory.setProxyTargetClass(!NativeDetector.inNativeImage() && !hasFinalMethod(listener));
    try {
      return (MessageListener) factory.getProxy();
    } catch (AopConfigException cannotSubclass) {
      factory.setProxyTargetClass(false);
      return (MessageListener) factory.getProxy();
    }
  }

  /** A subclass cannot forward a final method, which would run on uninitialized fields. */
  private static boolean hasFinalMethod(MessageListener listener) {
    return Stream.of(ClassUtils.getUserClass(listener).getMethods())
        .filter(method -> method.getDeclaringClass() != Object.class)
        .anyMatch(method -> Modifier.isFinal(method.getModifiers()));
  }

  /** Sets the field of Spring's containers, because a second setup can repeat the advice chain. */
  private static void replace(
      MessageListenerContainer container, MessageListener listener, MessageListener proxy) {
    for (String name : FIELDS) {
      Field field = ReflectionUtils.findField(container.getClass(), name, MessageListener.class);
      if (field == null || !field.getDeclaringClass().getName().startsWith("org.springframework")) {
        continue;
      }
      ReflectionUtils.makeAccessible(field);
      if (ReflectionUtils.getField(field, container) == listener) {
        ReflectionUtils.setField(field, container, proxy);
        return;
      }
    }
    container.setupMessageListener(proxy);
  }
}
