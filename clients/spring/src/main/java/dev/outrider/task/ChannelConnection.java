package dev.outrider.task;

import dev.outrider.internal.LineInput;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.springframework.scheduling.concurrent.CustomizableThreadFactory;

/**
 * Answers the calls of one child process. The thread that reads them runs no application code, and
 * the child's slots limit the number of threads that do. Applications do not use this class.
 */
public final class ChannelConnection {
  private static final Reply NOT_RUNNING = new Reply(Reply.Kind.NO_HANDLER, "");

  private final TaskDispatcher tasks;
  private final EventDispatcher events;
  private final int maxBody;
  private final Consumer<String> replies;
  private final ExecutorService threads;
  private final Map<Long, ReceivedEvent> unansweredEvents = new ConcurrentHashMap<>();

  ChannelConnection(
      TaskDispatcher tasks, EventDispatcher events, int maxBody, Consumer<String> replies) {
    this.tasks = tasks;
    this.events = events;
    this.maxBody = maxBody;
    this.replies = replies;
    var factory = new CustomizableThreadFactory("outrider-task-");
    factory.setDaemon(true);
    threads = Executors.newCachedThreadPool(factory);
  }

  /**
   * Serves the calls up to the child's next line of another kind.
   *
   * @return that line, or null at the end of the output
   */
  public @Nullable String serveUntilOtherLine(LineInput output) throws IOException {
    for (String line = output.readLine(); line != null; line = output.readLine()) {
      int space = line.indexOf(" {");
      String kind = space < 0 ? "" : line.substring(0, space);
      switch (kind) {
        case "task", "event", "cancel", "probe", "abandon" ->
            serve(kind, Call.parse(line.substring(space)), output);
        default -> {
          return line;
        }
      }
    }
    return null;
  }

  private void serve(String kind, Call call, LineInput output) throws IOException {
    long number = call.number("call");
    long size = call.number("size");
    if (size > maxBody) {
      output.skip(size);
      reply(number, Reply.tooLarge(maxBody));
      return;
    }
    byte[] body = output.readBytes((int) size);
    long deadline = call.number("deadline");
    if (deadline > 0 && deadline <= System.currentTimeMillis()) { // as after a pause of the JVM
      reply(number, Reply.GIVEN_UP);
      return;
    }
    switch (kind) {
      case "task" ->
          tasks.run(call.headers(), body, threads).thenAccept(response -> reply(number, response));
      case "event" -> deliver(number, new ReceivedEvent(call, body));
      case "cancel" -> reply(number, tasks.cancel(call.text("id")) ? Reply.DONE : NOT_RUNNING);
      case "probe" -> reply(number, new Reply(Reply.Kind.DONE, tasks.listTypes()));
      default -> abandon(number);
    }
  }

  private void deliver(long number, ReceivedEvent event) {
    unansweredEvents.put(number, event);
    events.run(event, threads).thenAccept(response -> {
      unansweredEvents.remove(number);
      reply(number, response);
    });
  }

  /** A task's handler continues, as it does if a separate worker closes its connection. */
  private void abandon(long number) {
    ReceivedEvent event = unansweredEvents.get(number);
    if (event != null) {
      event.abandon();
    }
  }

  private void reply(long number, Reply response) {
    replies.accept(response.toLine(number));
  }

  /** Abandons the calls of a child that has ended. */
  public void close() {
    unansweredEvents.values().forEach(ReceivedEvent::abandon);
    threads.shutdown();
  }

  boolean hasRunningListeners() {
    return !unansweredEvents.isEmpty();
  }

  void awaitThreads(Duration limit) {
    try {
      threads.awaitTermination(limit.toMillis(), TimeUnit.MILLISECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
