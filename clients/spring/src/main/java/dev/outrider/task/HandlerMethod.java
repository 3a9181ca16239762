package dev.outrider.task;

import dev.outrider.PayloadCodec;
import dev.outrider.internal.Text;
import java.lang.reflect.Method;
import java.lang.reflect.Type;
import java.util.List;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.springframework.core.KotlinDetector;
import org.springframework.core.MethodParameter;

/** A validated {@link TaskHandler} or {@link OnTaskFailed} method, and its task type. */
final class HandlerMethod implements Recipient {
  private static final int MAX_FAILED_TYPE = 255 - TaskFailure.TYPE_SUFFIX.length();
  private static final List<Class<?>> FAILURE_CONTEXTS =
      List.of(TaskFailure.class, TaskContext.class);

  private final PayloadMethod method;
  private final String type;
  private final boolean forFailures;
  private @Nullable Schedule schedule;
  private boolean allowMissingFields;

  HandlerMethod(AnnotatedMethod<TaskHandler> found, UnaryOperator<String> placeholders) {
    TaskHandler annotation = found.annotation();
    this(new PayloadMethod(found, List.of(TaskContext.class)), annotation.value(), false);
    allowMissingFields = annotation.allowMissingFields();
    try {
      schedule = Schedule.of(
          type, placeholders.apply(annotation.cron()), placeholders.apply(annotation.zone()),
          placeholders.apply(annotation.every()));
    } catch (IllegalArgumentException e) {
      throw new IllegalStateException(
          "@TaskHandler " + method + " has an invalid schedule: " + e.getMessage(), e);
    }
  }

  HandlerMethod(AnnotatedMethod<OnTaskFailed> found) {
    this(new PayloadMethod(found, FAILURE_CONTEXTS), found.annotation().value(), true);
    require(!type.isEmpty(), "needs a task type, as in @OnTaskFailed(\"SendReceipt\")");
    require(
        type.codePointCount(0, type.length()) <= MAX_FAILED_TYPE,
        "has a type of more than " + MAX_FAILED_TYPE + " characters");
    Method declared = found.method();
    boolean kotlin = KotlinDetector.isKotlinReflectPresent()
        && KotlinDetector.isKotlinType(declared.getDeclaringClass());
    for (int i = 0; i < declared.getParameterCount(); i++) {
      var parameter = new MethodParameter(declared, i);
      Class<?> given = parameter.getParameterType();
      require(
          FAILURE_CONTEXTS.contains(given)
              || !given.isPrimitive() && (!kotlin || parameter.isOptional()),
          "must accept null for a payload that cannot be decoded: declare the parameter as "
              + (kotlin ? given.getSimpleName() + "?" : "a class"));
    }
  }

  private HandlerMethod(PayloadMethod method, String namedType, boolean forFailures) {
    this.method = method;
    this.forFailures = forFailures;
    type = namedType.isEmpty() ? defaultType() : namedType;
    require(
        Text.isHeaderValue(type),
        "has a type that an HTTP header cannot carry: remove control characters and outer spaces");
  }

  private HandlerMethod(HandlerMethod sealed, PayloadMethod forSubclass) {
    method = forSubclass;
    type = forSubclass.payloadName();
    forFailures = sealed.forFailures;
    allowMissingFields = sealed.allowMissingFields;
  }

  /** Makes a failure handler accept the payloads that the handler of its type accepts. */
  void decodeLike(HandlerMethod handler) {
    allowMissingFields = handler.allowMissingFields;
  }

  /** Returns a handler for each concrete subclass of a sealed payload class that names the type. */
  Stream<HandlerMethod> forSubclasses() {
    return isNamedAfterPayload()
        ? method.forSubclasses().map(forSubclass -> new HandlerMethod(this, forSubclass))
        : Stream.empty();
  }

  private String defaultType() {
    if (payloadType() == null) {
      return "";
    }
    require(
        method.hasNamedPayload(),
        "needs a task type, as in " + method.annotation() + "(\"SendReceipt\")");
    return method.payloadName();
  }

  void require(boolean condition, String problem) {
    method.require(condition, problem);
  }

  boolean isForFailures() {
    return forFailures;
  }

  /** For a failure handler, returns the type of the tasks that fail. */
  @Override
  public String type() {
    return type;
  }

  @Override
  public PayloadMethod method() {
    return method;
  }

  @Nullable Type payloadType() {
    return method.payloadType();
  }

  @Override
  public boolean selectsByClass() {
    return !forFailures && isNamedAfterPayload();
  }

  private boolean isNamedAfterPayload() {
    return payloadType() != null && type.equals(method.payloadName());
  }

  @Nullable Schedule schedule() {
    return schedule;
  }

  /** Runs one attempt. Whatever the handler throws becomes an outcome. */
  TaskOutcome run(TaskContext task, byte[] body, PayloadCodec codec) {
    if (!forFailures) {
      return method.run(body, codec, allowMissingFields, task);
    }
    TaskFailure failure = TaskFailure.of(task);
    if (failure == null) {
      return TaskOutcome.fail("a failure task needs a valid " + TaskFailure.HEADER + " header");
    }
    Object payload;
    try {
      payload = method.decode(body, codec, allowMissingFields);
    } catch (RuntimeException e) {
      payload = null; // this may be why the task has failed
    }
    return method.invoke(payload, failure, task);
  }

  @Override
  public String toString() {
    return method.toString();
  }
}
