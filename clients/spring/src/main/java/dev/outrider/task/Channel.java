package dev.outrider.task;

import dev.outrider.PayloadCodec;
import io.micrometer.observation.ObservationRegistry;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The application's side of the channel, through which its child process calls handlers and
 * listeners. It outlives each child, and with it the record of what is still running. Applications
 * do not use this class.
 */
public final class Channel {
  private static final Duration WAIT_AFTER_INTERRUPT = Duration.ofSeconds(3);

  private final TaskHandlers handlers;
  private final OutboxListeners listeners;
  private final TaskDispatcher tasks;
  private final EventDispatcher events;
  private final int maxBody;
  private volatile @Nullable ChannelConnection latest;

  /** Creates a channel that accepts payloads of up to {@code maxBody} bytes. */
  public Channel(
      TaskHandlers handlers, OutboxListeners listeners, PayloadCodec codec, long maxBody,
      ObservationRegistry observations) {
    this.handlers = handlers;
    this.listeners = listeners;
    this.maxBody = TaskProtocol.checkMaxBody(maxBody);
    tasks = new TaskDispatcher(handlers, observations);
    events = new EventDispatcher(listeners, codec, observations);
  }

  /** Returns the type of each handler, with its schedule or the type whose failures it handles. */
  public List<Map<String, Object>> handlers() {
    var byType = new TreeMap<String, Map<String, Object>>();
    handlers.types().forEach(type -> byType.put(type, handlers.entry(type)));
    handlers.schedules().forEach(schedule -> byType.put(schedule.type(), schedule.entry()));
    return List.copyOf(byType.values());
  }

  /** Returns the name of each listener, with its types and where it begins. */
  public List<Map<String, Object>> listeners() {
    return listeners.entries();
  }

  /**
   * Serves a new child, and accepts tasks again.
   *
   * @param replies sends a line to that child; it must not block
   */
  public ChannelConnection connect(Consumer<String> replies) {
    tasks.running().resume();
    var connection = new ChannelConnection(tasks, events, maxBody, replies);
    latest = connection;
    return connection;
  }

  /**
   * Interrupts the threads of the running handlers, and refuses tasks until the next child
   * connects. A handler that then throws uses no attempt, and one that returns completes its task.
   */
  public void interruptTasks() {
    tasks.running().interrupt();
  }

  /**
   * Interrupts what still runs after the last child has ended, and gives it three seconds to clean
   * up before the beans are destroyed. Handlers that the child has interrupted have had that time.
   */
  public void finish() {
    boolean waited = tasks.running().isInterrupted();
    interruptTasks();
    ChannelConnection connection = latest;
    if (connection != null && (!waited || connection.hasRunningListeners())) {
      connection.awaitThreads(WAIT_AFTER_INTERRUPT);
    }
  }
}
