package dev.outrider.task;

import dev.outrider.PayloadCodec;
import dev.outrider.internal.Text;
import dev.outrider.internal.TypeNames;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Type;
import java.lang.reflect.UndeclaredThrowableException;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.aop.support.AopUtils;
import org.springframework.core.GenericTypeResolver;
import org.springframework.core.KotlinDetector;
import org.springframework.core.MethodParameter;
import org.springframework.core.ResolvableType;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.scheduling.annotation.Async;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** A validated {@link TaskHandler} or {@link OnTaskFailed} method, and its bean. */
final class HandlerMethod {
  private static final Set<String> RETURN_TYPES =
      Set.of("void", "java.lang.Void", "kotlin.Unit", TaskOutcome.class.getName());
  private static final int MAX_CAUSES = 20;
  private static final int MAX_FAILED_TYPE = 255 - TaskFailure.TYPE_SUFFIX.length();

  private final Object bean;
  private final String name;
  private final Method method;
  private final @Nullable Type payloadType;
  private final String type;
  private final boolean forFailures;
  private @Nullable Schedule schedule;
  private boolean allowMissingFields;

  HandlerMethod(
      Object bean, Class<?> beanClass, Method declared, TaskHandler annotation,
      UnaryOperator<String> placeholders) {
    this(bean, beanClass, declared, annotation.value(), false);
    allowMissingFields = annotation.allowMissingFields();
    try {
      schedule = Schedule.of(
          type, placeholders.apply(annotation.cron()), placeholders.apply(annotation.zone()),
          placeholders.apply(annotation.every()));
    } catch (IllegalArgumentException e) {
      throw new IllegalStateException(
          "@TaskHandler " + name + " has an invalid schedule: " + e.getMessage(), e);
    }
  }

  HandlerMethod(Object bean, Class<?> beanClass, Method declared, OnTaskFailed annotation) {
    this(bean, beanClass, declared, annotation.value(), true);
    require(!type.isEmpty(), "needs a task type, as in @OnTaskFailed(\"SendReceipt\")");
    require(
        type.codePointCount(0, type.length()) <= MAX_FAILED_TYPE,
        "has a type of more than " + MAX_FAILED_TYPE + " characters");
    boolean kotlin = KotlinDetector.isKotlinReflectPresent()
        && KotlinDetector.isKotlinType(declared.getDeclaringClass());
    for (int i = 0; i < declared.getParameterCount(); i++) {
      var parameter = new MethodParameter(declared, i);
      Class<?> given = parameter.getParameterType();
      require(
          !isPayload(given) || !given.isPrimitive() && (!kotlin || parameter.isOptional()),
          "must accept null for a payload that cannot be decoded: declare the parameter as "
              + (kotlin ? given.getSimpleName() + "?" : "a class"));
    }
  }

  private HandlerMethod(
      Object bean, Class<?> beanClass, Method declared, String namedType, boolean forFailures) {
    this.bean = bean;
    this.forFailures = forFailures;
    name = ClassUtils.getQualifiedMethodName(declared, beanClass);
    requireSynchronous(beanClass, declared);
    require(
        !AopUtils.isCglibProxy(bean)
            || (declared.getModifiers() & (Modifier.FINAL | Modifier.STATIC)) == 0,
        "would bypass the bean's proxy: it must not be final or static (in Kotlin, make it open)");
    method = AopUtils.selectInvocableMethod(declared, bean.getClass());
    ReflectionUtils.makeAccessible(method);

    List<Type> payloads =
        Arrays.stream(declared.getGenericParameterTypes()).filter(this::isPayload).toList();
    require(
        payloads.size() <= 1,
        "may take only a payload" + (forFailures ? ", a TaskFailure" : "") + " and a TaskContext");
    payloadType =
        payloads.isEmpty() ? null : GenericTypeResolver.resolveType(payloads.get(0), beanClass);
    type = namedType.isEmpty() ? defaultType() : namedType;
    require(
        Text.isHeaderValue(type),
        "has a type that an HTTP header cannot carry: remove control characters and outer spaces");
  }

  private HandlerMethod(HandlerMethod sealed, Class<?> subclass) {
    bean = sealed.bean;
    name = sealed.name;
    method = sealed.method;
    payloadType = subclass;
    type = TypeNames.of(subclass);
    forFailures = sealed.forFailures;
    allowMissingFields = sealed.allowMissingFields;
  }

  private boolean isPayload(Type parameter) {
    return parameter != TaskContext.class && !(forFailures && parameter == TaskFailure.class);
  }

  /** Makes a failure handler accept the payloads that the handler of its type accepts. */
  void decodeLike(HandlerMethod handler) {
    allowMissingFields = handler.allowMissingFields;
  }

  /** Returns a handler for each concrete subclass of a sealed payload class that names the type. */
  Stream<HandlerMethod> forSubclasses() {
    return isNamedAfterPayload()
        ? permitted(payloadClass())
            .filter(subclass -> subclass.isEnum() || !Modifier.isAbstract(subclass.getModifiers()))
            .distinct()
            .map(subclass -> new HandlerMethod(this, subclass))
        : Stream.empty();
  }

  private static Stream<Class<?>> permitted(Class<?> parent) {
    return parent.isSealed() && !parent.isEnum()
        ? Arrays.stream(parent.getPermittedSubclasses())
            .flatMap(child -> Stream.concat(Stream.of(child), permitted(child)))
        : Stream.empty();
  }

  private void requireSynchronous(Class<?> beanClass, Method declared) {
    require(
        RETURN_TYPES.contains(declared.getReturnType().getName()),
        "must return void, Unit or TaskOutcome, and must not be a suspending function"
            + " (call suspending code in runBlocking)");
    require(
        !AnnotatedElementUtils.hasAnnotation(declared, Async.class)
            && !AnnotatedElementUtils.hasAnnotation(beanClass, Async.class),
        "must not be @Async, because the task would complete before it has run");
  }

  private String defaultType() {
    if (payloadType == null) {
      return "";
    }
    Class<?> payloadClass = payloadClass();
    require(
        !payloadClass.isArray() && !payloadClass.getPackageName().startsWith("java."),
        "needs a task type, as in " + annotation() + "(\"SendReceipt\")");
    return TypeNames.of(payloadClass);
  }

  private Class<?> payloadClass() {
    return ResolvableType.forType(payloadType).toClass();
  }

  void require(boolean condition, String problem) {
    if (!condition) {
      throw new IllegalStateException(annotation() + " " + name + " " + problem);
    }
  }

  private String annotation() {
    return forFailures ? "@OnTaskFailed" : "@TaskHandler";
  }

  boolean isForFailures() {
    return forFailures;
  }

  /** For a failure handler, returns the type of the tasks that fail. */
  String type() {
    return type;
  }

  @Nullable Type payloadType() {
    return payloadType;
  }

  boolean isNamedAfterPayload() {
    return payloadType != null && type.equals(TypeNames.of(payloadClass()));
  }

  boolean takes(Class<?> given) {
    return payloadClass().isAssignableFrom(given);
  }

  @Nullable Schedule schedule() {
    return schedule;
  }

  /** Runs one attempt. Whatever the handler throws becomes an outcome. */
  TaskOutcome run(TaskContext task, byte[] body, PayloadCodec codec) {
    TaskFailure failure = forFailures ? TaskFailure.of(task) : null;
    if (forFailures && failure == null) {
      return TaskOutcome.fail("a failure task needs a valid " + TaskFailure.HEADER + " header");
    }
    Object payload = null;
    if (payloadType != null) {
      try {
        payload = decode(body, codec);
      } catch (RuntimeException e) {
        if (!forFailures) {
          return e instanceof IllegalArgumentException
              ? TaskOutcome.fail("cannot decode the payload: " + e.getMessage()).causedBy(e)
              : outcomeOf(e);
        }
      }
      if (payload == null && !forFailures) {
        return TaskOutcome.fail("the payload is null; expected " + payloadType.getTypeName());
      }
    }
    Class<?>[] parameters = method.getParameterTypes();
    Object[] arguments = new Object[parameters.length];
    for (int i = 0; i < arguments.length; i++) {
      arguments[i] =
          isPayload(parameters[i]) ? payload : parameters[i] == TaskContext.class ? task : failure;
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

  private @Nullable Object decode(byte[] body, PayloadCodec codec) {
    boolean isRaw = payloadType == String.class || payloadType == byte[].class;
    String renamed = allowMissingFields || isRaw ? null : codec.findRenamedField(body, payloadType);
    if (renamed != null) {
      // During a deployment, an instance of the other release can run the task.
      throw new IllegalStateException("the payload does not match " + name + ": a field may"
          + " have been renamed: " + renamed + "; add @JsonAlias with the other name, or if"
          + " zero is correct, use @TaskHandler(allowMissingFields = true)");
    }
    return codec.decode(body, payloadType);
  }

  private static TaskOutcome outcomeOf(Throwable thrown) {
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
