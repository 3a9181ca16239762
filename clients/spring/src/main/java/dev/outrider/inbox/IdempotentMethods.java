package dev.outrider.inbox;

import dev.outrider.OutboxListener;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.Set;
import java.util.stream.Stream;
import org.springframework.core.ResolvableType;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.core.annotation.MergedAnnotations;
import org.springframework.core.annotation.MergedAnnotations.SearchStrategy;
import org.springframework.scheduling.annotation.Async;
import org.springframework.util.ClassUtils;

/** Refuses the {@link Idempotent} methods that the inbox cannot protect. */
final class IdempotentMethods {
  private static final String TASK_HANDLER = "dev.outrider.task.TaskHandler";
  private static final String ON_TASK_FAILED = "dev.outrider.task.OnTaskFailed";
  private static final String KAFKA = "org.springframework.kafka.annotation.Kafka";
  private static final String RABBIT = "org.springframework.amqp.rabbit.annotation.Rabbit";
  private static final Set<String> ACKNOWLEDGERS =
      Set.of("org.springframework.kafka.support.Acknowledgment", "com.rabbitmq.client.Channel");
  private static final Set<String> NO_RESULT = Set.of("void", "java.lang.Void", "kotlin.Unit");

  private IdempotentMethods() {}

  /** Validates a method, and returns whether it is a broker listener. */
  static boolean validate(Class<?> beanClass, Method method) {
    var annotations = MergedAnnotations.from(method, SearchStrategy.TYPE_HIERARCHY);
    String consumer = annotations.get(Idempotent.class).getString("value");
    Inbox.checkName("the consumer of " + ClassUtils.getQualifiedMethodName(method), consumer);
    require(
        (method.getModifiers() & (Modifier.PRIVATE | Modifier.STATIC | Modifier.FINAL)) == 0,
        method,
        "cannot be intercepted: it must not be private, static or final (in Kotlin, make it open)");
    require(
        !annotations.isPresent(Async.class)
            && !AnnotatedElementUtils.hasAnnotation(beanClass, Async.class),
        method,
        "must not be @Async, because the message would be acknowledged before the commit");
    if (annotations.isPresent(TASK_HANDLER) || annotations.isPresent(ON_TASK_FAILED)
        || annotations.isPresent(OutboxListener.class)) {
      return false;
    }
    require(
        Stream.of(KAFKA, RABBIT)
            .flatMap(broker -> Stream.of(broker + "Listener", broker + "Handler"))
            .anyMatch(annotations::isPresent),
        method,
        "must be an @OutboxListener, a Kafka listener, a RabbitMQ listener or a task handler; use"
            + " Inbox.once instead");
    validateListener(method, annotations);
    return true;
  }

  private static void validateListener(Method method, MergedAnnotations annotations) {
    String batchRemedy = "is a batch listener; call Inbox.once for each message instead";
    require(
        Stream.of(KAFKA, RABBIT)
            .flatMap(broker -> annotations.stream(broker + "Listener"))
            .noneMatch(listener -> Boolean.parseBoolean(listener.getString("batch"))),
        method,
        batchRemedy);
    for (int i = 0; i < method.getParameterCount(); i++) {
      ResolvableType parameter = ResolvableType.forMethodParameter(method, i);
      require(!isBatch(parameter), method, batchRemedy);
      require(
          !ACKNOWLEDGERS.contains(parameter.toClass().getName()),
          method,
          "would acknowledge before the commit, and never acknowledge a duplicate; let the"
              + " container acknowledge, or use Inbox.once");
    }
    require(
        NO_RESULT.contains(method.getReturnType().getName()),
        method,
        "must return void or Unit, and must not be a suspending function");
  }

  private static boolean isBatch(ResolvableType parameter) {
    boolean message = parameter.toClass().getName().equals("org.springframework.messaging.Message");
    Class<?> payload = (message ? parameter.getGeneric() : parameter).toClass();
    return Iterable.class.isAssignableFrom(payload)
        && (payload.getPackageName().startsWith("java.")
            || payload.getSimpleName().equals("ConsumerRecords"));
  }

  private static void require(boolean condition, Method method, String problem) {
    if (!condition) {
      throw new IllegalStateException(
          "@Idempotent " + ClassUtils.getQualifiedMethodName(method) + " " + problem);
    }
  }
}
