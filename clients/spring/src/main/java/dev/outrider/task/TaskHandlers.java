package dev.outrider.task;

import dev.outrider.PayloadCodec;
import dev.outrider.Task;
import dev.outrider.inbox.CurrentMessage;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.util.function.SingletonSupplier;

/**
 * The {@link TaskHandler} and {@link OnTaskFailed} methods of an application. In a test, inject
 * this bean and call {@code run}, which runs a handler once without HTTP or a worker.
 */
public final class TaskHandlers implements SmartInitializingSingleton {
  private static final Log LOG = LogFactory.getLog(TaskHandlers.class);

  private final PayloadCodec codec;
  private final SingletonSupplier<Map<String, HandlerMethod>> byType;
  private final Set<String> beanNames = ConcurrentHashMap.newKeySet();
  private volatile boolean started;

  /** Creates an instance that finds the handlers among the beans when they have been created. */
  public TaskHandlers(ConfigurableListableBeanFactory beans, PayloadCodec codec) {
    this.codec = codec;
    this.byType = SingletonSupplier.of(() -> discover(beans));
  }

  @Override
  public void afterSingletonsInstantiated() {
    byType.obtain();
    started = true;
    warnAboutDefaultZone();
  }

  /** Spring's own scheduler would use the JVM's zone for the same expression. */
  private void warnAboutDefaultZone() {
    ZoneId local = ZoneId.systemDefault();
    List<String> types = schedules().stream()
        .filter(Schedule::usesDefaultZone)
        .map(Schedule::type)
        .toList();
    if (!types.isEmpty() && !local.normalized().equals(ZoneOffset.UTC)) {
      LOG.warn("The cron expressions of the task types " + types + " are in UTC, not in the JVM's"
          + " time zone " + local + "; set zone in @TaskHandler to choose one");
    }
  }

  /**
   * Refuses a task that would reach the wrong handler, or that its handler would not receive as it
   * is. It accepts every task while the singletons are created, because the handlers are not known.
   *
   * @param body the encoded payload, which is not null
   * @throws dev.outrider.InvalidMessageException if the task is refused
   */
  public void check(Task task, byte[] body) {
    if (started) {
      var check = new PayloadCheck(byType.obtain(), codec);
      check.type(task);
      check.payload(task, body);
    }
  }

  /** Returns the task types that have a handler. */
  public Set<String> types() {
    return byType.obtain().keySet();
  }

  boolean hasFound(String beanName) {
    return beanNames.contains(beanName);
  }

  /** Describes the handler of a type to the child process. */
  Map<String, Object> entry(String type) {
    HandlerMethod handler = byType.obtain().get(type);
    return handler.isForFailures()
        ? Map.of("type", type, "failure_of", handler.type())
        : Map.of("type", type);
  }

  String describe() {
    return types().equals(Set.of("")) ? "tasks without a type" : "the task types " + types();
  }

  /** Returns the schedules of the recurring tasks, sorted by type. */
  List<Schedule> schedules() {
    return byType.obtain().values().stream()
        .map(HandlerMethod::schedule)
        .filter(Objects::nonNull)
        .toList();
  }

  /** Runs a new task with the type that {@link Task#of(Object)} derives. */
  public TaskOutcome run(Object payload) {
    Task task = Task.of(payload);
    new PayloadCheck(byType.obtain(), codec).type(task);
    return run(TaskContext.of(task.getType()), task.getPayload());
  }

  /** Runs a task that has no payload. */
  public TaskOutcome run(TaskContext task) {
    return run(task, "{}");
  }

  /**
   * Runs a task. The payload is encoded and decoded, as it is between the outbox and the handler.
   *
   * @throws IllegalArgumentException if the type has no handler
   */
  public TaskOutcome run(TaskContext task, Object payload) {
    HandlerMethod handler = byType.obtain().get(task.type());
    if (handler == null) {
      throw new IllegalArgumentException(describeMissing(task.type()));
    }
    byte[] body = codec.encode(payload);
    return CurrentMessage.call(
        task.id(), PayloadMethod::completes, () -> handler.run(task, body, codec));
  }

  static String describeMissing(String type) {
    return type.isEmpty()
        ? "no handler for tasks without a type; use @TaskHandler without a type or a payload"
        : "no handler for the task type " + type;
  }

  private Map<String, HandlerMethod> discover(ConfigurableListableBeanFactory beans) {
    var handlers = new TreeMap<String, HandlerMethod>();
    var onFailed = new TreeMap<String, HandlerMethod>();
    for (var found : AnnotatedMethod.findAll(beans, TaskHandler.class)) {
      var handler = new HandlerMethod(
          found, text -> Objects.requireNonNullElse(beans.resolveEmbeddedValue(text), ""));
      add(handlers, handler.type(), handler);
      beanNames.add(found.beanName());
    }
    for (var found : AnnotatedMethod.findAll(beans, OnTaskFailed.class)) {
      var handler = new HandlerMethod(found);
      add(onFailed, handler.type(), handler);
      beanNames.add(found.beanName());
    }
    addSubclasses(handlers);
    addFailureHandlers(handlers, onFailed);
    return Collections.unmodifiableMap(handlers);
  }

  private static void add(Map<String, HandlerMethod> handlers, String type, HandlerMethod handler) {
    HandlerMethod other = handlers.put(type, handler);
    if (other != null) {
      throw new IllegalStateException("the task type \"%s\" has two %s: %s and %s".formatted(
          type, other.isForFailures() ? "failure handlers" : "handlers", other, handler));
    }
  }

  /** A failure handler for a sealed class applies to those of its types that have a handler. */
  private static void addFailureHandlers(
      Map<String, HandlerMethod> handlers, Map<String, HandlerMethod> onFailed) {
    for (HandlerMethod handler : onFailed.values()) {
      handler.require(
          Stream.concat(Stream.of(handler), handler.forSubclasses())
              .anyMatch(covered -> handlers.containsKey(covered.type())),
          "needs a @TaskHandler for the type \"" + handler.type() + "\" in this application");
    }
    addSubclasses(onFailed);
    onFailed.keySet().retainAll(handlers.keySet());
    onFailed.forEach((type, handler) -> {
      handler.decodeLike(handlers.get(type));
      add(handlers, type + TaskFailure.TYPE_SUFFIX, handler);
    });
  }

  /** A type keeps its own handler. One that several subclasses share gets none. */
  private static void addSubclasses(Map<String, HandlerMethod> handlers) {
    handlers.values().stream()
        .flatMap(HandlerMethod::forSubclasses)
        .collect(Collectors.groupingBy(HandlerMethod::type))
        .forEach((type, candidates) -> {
          if (candidates.size() == 1) {
            handlers.putIfAbsent(type, candidates.get(0));
          }
        });
  }
}
