package dev.outrider.task;

import dev.outrider.PayloadCodec;
import dev.outrider.internal.TypeNames;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Type;
import java.lang.reflect.UndeclaredThrowableException;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.support.AopUtils;
import org.springframework.core.GenericTypeResolver;
import org.springframework.core.ResolvableType;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.scheduling.annotation.Async;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/**
 * A validated method of a task handler or a listener, and its bean. It decodes a payload for the
 * method, and turns whatever the method returns or throws into an outcome.
 */
final class PayloadMethod {
  private static final Set<String> RETURN_TYPES =
      Set.of("void", "java.lang.Void", "kotlin.Unit", TaskOutcome.class.getName());
  private static final int MAX_CAUSES = 20;

  private final String annotation;
  private final Object bean;
  private final String name;
  private final Method method;
  /** For each parameter, its index among the context types, or -1 for the payload. */
  private final int[] contexts;
  private final @Nullable Type payloadType;

  /** Validates a method that can take one payload, and parameters of the context types. */
  PayloadMethod(AnnotatedMethod<?> found, List<Class<?>> contextTypes) {
    Method declared = found.method();
    annotation = "@" + found.annotation().annotationType().getSimpleName();
    bean = found.bean();
    name = ClassUtils.getQualifiedMethodName(declared, found.beanClass());
    requireSynchronous(found.beanClass(), declared);
    require(
        !AopUtils.isCglibProxy(bean)
            || (declared.getModifiers() & (Modifier.FINAL | Modifier.STATIC)) == 0,
        "would bypass the bean's proxy: it must not be final or static (in Kotlin, make it open)");
    method = AopUtils.selectInvocableMethod(declared, bean.getClass());
    ReflectionUtils.makeAccessible(method);

    List<Type> parameters = List.of(declared.getGenericParameterTypes());
    contexts = parameters.stream().mapToInt(contextTypes::indexOf).toArray();
    List<Type> payloads = parameters.stream().filter(type -> !contextTypes.contains(type)).toList();
    require(payloads.size() <= 1, contextTypes.stream().map(Class::getSimpleName)
        .map(type -> (type.startsWith("E") ? "an " : "a ") + type)
        .collect(Collectors.joining(" and ", "may take only a payload and ", "")));
    payloadType = payloads.isEmpty()
        ? null
        : GenericTypeResolver.resolveType(payloads.getFirst(), found.beanClass());
  }

  private PayloadMethod(PayloadMethod sealed, Class<?> subclass) {
    annotation = sealed.annotation;
    bean = sealed.bean;
    name = sealed.name;
    method = sealed.method;
    contexts = sealed.contexts;
    payloadType = subclass;
  }

  private void requireSynchronous(Class<?> beanClass, Method declared) {
    require(
        RETURN_TYPES.contains(declared.getReturnType().getName()),
        "must return void, Unit or TaskOutcome, and must not be a suspending function"
            + " (call suspending code in runBlocking)");
    require(
        !AnnotatedElementUtils.hasAnnotation(declared, Async.class)
            && !AnnotatedElementUtils.hasAnnotation(beanClass, Async.class),
        "must not be @Async, because its work would count as done before it has run");
  }

  void require(boolean condition, String problem) {
    if (!condition) {
      throw new IllegalStateException(annotation + " " + name + " " + problem);
    }
  }

  String annotation() {
    return annotation;
  }

  @Nullable Type payloadType() {
    return payloadType;
  }

  Class<?> payloadClass() {
    return ResolvableType.forType(payloadType).toClass();
  }

  /** Reports whether the payload is of an application's class, which can name a type. */
  boolean hasNamedPayload() {
    return payloadType != null
        && !payloadClass().isArray() && !payloadClass().getPackageName().startsWith("java.");
  }

  boolean takes(Class<?> given) {
    return payloadClass().isAssignableFrom(given);
  }

  String payloadName() {
    return TypeNames.of(payloadClass());
  }

  /** Returns a copy for each concrete subclass of a sealed payload class. */
  Stream<PayloadMethod> forSubclasses() {
    return permitted(payloadClass())
        .filter(subclass -> subclass.isEnum() || !Modifier.isAbstract(subclass.getModifiers()))
        .distinct()
        .map(subclass -> new PayloadMethod(this, subclass));
  }

  private static Stream<Class<?>> permitted(Class<?> parent) {
    return parent.isSealed() && !parent.isEnum()
        ? Arrays.stream(parent.getPermittedSubclasses())
            .flatMap(child -> Stream.concat(Stream.of(child), permitted(child)))
        : Stream.empty();
  }

  /** Runs one attempt of a method that needs its payload. */
  TaskOutcome run(byte[] body, PayloadCodec codec, boolean allowMissingFields, Object context) {
    Object payload;
    try {
      payload = decode(body, codec, allowMissingFields);
    } catch (IllegalArgumentException e) {
      return TaskOutcome.fail("cannot decode the payload: " + e.getMessage()).causedBy(e);
    } catch (RuntimeException e) {
      return outcomeOf(e);
    }
    return payload == null && payloadType != null
        ? TaskOutcome.fail("the payload is null; expected " + payloadType.getTypeName())
        : invoke(payload, context);
  }

  /** Returns null for a method that takes no payload. */
  @Nullable Object decode(byte[] body, PayloadCodec codec, boolean allowMissingFields) {
    if (payloadType == null) {
      return null;
    }
    boolean isRaw = payloadType == String.class || payloadType == byte[].class;
    String renamed = allowMissingFields || isRaw ? null : codec.findRenamedField(body, payloadType);
    if (renamed != null) {
      // During a deployment, an instance of the other release can run the task.
      throw new IllegalStateException("the payload does not match " + name + ": a field may"
          + " have been renamed: " + renamed + "; add @JsonAlias with the other name, or if"
          + " zero is correct, use " + annotation + "(allowMissingFields = true)");
    }
    return codec.decode(body, payloadType);
  }

  /** Calls the method. The context values are in the order of the constructor's types. */
  TaskOutcome invoke(@Nullable Object payload, Object... contextValues) {
    Object[] arguments = new Object[contexts.length];
    for (int i = 0; i < arguments.length; i++) {
      arguments[i] = contexts[i] < 0 ? payload : contextValues[contexts[i]];
    }
    try {
      Object result = method.invoke(bean, arguments);
      return result instanceof TaskOutcome outcome ? outcome : TaskOutcome.complete();
    } catch (InvocationTargetException e) {
      return outcomeOf(e.getTargetException());
    } catch (IllegalAccessException e) {
      return outcomeOf(e);
    }
  }

  /** Reports whether a method's return value completes its task or event. */
  static boolean completes(@Nullable Object result) {
    return !(result instanceof TaskOutcome outcome) || outcome.isComplete();
  }

  static TaskOutcome outcomeOf(Throwable thrown) {
    Throwable cause = thrown;
    for (int i = 0; cause != null && i < MAX_CAUSES; i++, cause = cause.getCause()) {
      if (cause instanceof TaskException chosen) {
        return chosen.outcome();
      }
    }
    // Proxies wrap the checked exceptions that a method does not declare, as in Kotlin.
    Throwable error =
        thrown instanceof UndeclaredThrowableException && thrown.getCause() != null
            ? thrown.getCause()
            : thrown;
    return TaskOutcome.retry(error.toString()).causedBy(error);
  }

  @Override
  public String toString() {
    return name;
  }
}
