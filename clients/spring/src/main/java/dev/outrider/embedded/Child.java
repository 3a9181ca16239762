package dev.outrider.embedded;

import dev.outrider.internal.Json;
import dev.outrider.internal.LineInput;
import dev.outrider.jdbc.Table;
import dev.outrider.task.Channel;
import dev.outrider.task.ChannelConnection;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.jspecify.annotations.Nullable;

/** One process of {@code outrider embedded}. It ends when its input does, so also with the JVM. */
final class Child {
  private static final Log LOG = LogFactory.getLog("dev.outrider.relay");
  private static final int MAX_KEPT_LINES = 200;
  private static final Duration STOP_MARGIN = Duration.ofSeconds(5);

  private final Path binary;
  private final Process process;
  private final ChildInput input;
  private final @Nullable ChannelConnection calls;
  private final BiConsumer<String, String> listener;
  /** The time that it needs to stop. */
  private final CompletableFuture<Duration> ready = new CompletableFuture<>();
  /** The exit code, after all output has been read. */
  private final CompletableFuture<Integer> ended = new CompletableFuture<>();
  private final List<String> failure = new CopyOnWriteArrayList<>();
  private final List<String> otherOutput = new CopyOnWriteArrayList<>();
  /** Empty until the process announces that it accepts signals. */
  private volatile Map<Table, CommitSignal> signals = Map.of();

  /**
   * Starts the process. The listener gets the messages that are neither logs nor calls.
   *
   * @param channel null for a process that makes no calls
   */
  Child(
      Path binary, Map<String, Object> settings, @Nullable Channel channel,
      BiConsumer<String, String> listener) {
    this.binary = binary;
    this.listener = listener;
    try {
      process = new ProcessBuilder(binary.toString(), "embedded").start();
    } catch (IOException e) {
      throw new IllegalStateException(e.getMessage() + "; " + Binary.DIRECTORY_REMEDY, e);
    }
    input = new ChildInput(process.getOutputStream());
    calls = channel == null ? null : channel.connect(input::send);
    send(settings);
    ended.thenRun(inBackground("outrider-input", input)::interrupt);
    Thread errors = inBackground("outrider-errors", this::readErrors);
    inBackground("outrider-output", () -> read(errors));
  }

  static Thread inBackground(String name, Runnable work) {
    var thread = new Thread(work, name);
    thread.setDaemon(true);
    thread.start();
    return thread;
  }

  private void read(Thread errors) {
    try (InputStream stream = process.getInputStream()) {
      var output = new LineInput(stream);
      for (String line = nextLine(output); line != null; line = nextLine(output)) {
        receive(line);
      }
    } catch (IOException e) {
      LOG.debug("the output of Outrider has ended", e);
    } catch (RuntimeException | Error e) {
      process.destroyForcibly(); // its calls would never be answered
      LOG.error("Cannot read the output of Outrider, which is therefore ended", e);
    } finally {
      if (calls != null) {
        calls.close();
      }
      int exitCode = process.onExit().join().exitValue();
      try {
        errors.join(STOP_MARGIN);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
      }
      ended.complete(exitCode);
    }
  }

  private @Nullable String nextLine(LineInput output) throws IOException {
    return calls == null ? output.readLine() : calls.serveUntilOtherLine(output);
  }

  private void readErrors() {
    try (BufferedReader errors = process.errorReader(StandardCharsets.UTF_8)) {
      for (String line = errors.readLine(); line != null; line = errors.readLine()) {
        keep(line);
      }
    } catch (IOException e) {
      LOG.debug("the error output of Outrider has ended", e);
    }
  }

  private void keep(String line) {
    if (otherOutput.size() < MAX_KEPT_LINES) {
      otherOutput.add(line);
    }
  }

  private void receive(String line) {
    String[] parts = line.split(" ", 2);
    String text = parts.length == 2 ? parts[1] : "";
    switch (parts[0]) {
      case "debug" -> LOG.debug(text);
      case "info" -> LOG.info(text);
      case "warn" -> LOG.warn(text);
      case "error" -> LOG.error(text);
      case "ready" -> ready.complete(Duration.ofMillis(Long.parseLong(text)));
      case "signals" ->
          signals = Map.of(Table.EVENTS, startSignal("events"), Table.TASKS, startSignal("tasks"));
      case "failed" -> failure.add(text);
      case "config", "sent", "remaining", "failure", "settled", "interrupt" ->
          listener.accept(parts[0], text);
      default -> keep(line);
    }
  }

  private CommitSignal startSignal(String name) {
    String line = Json.of(Map.of("committed", name));
    var signal = new CommitSignal(() -> input.sendUnlessQueued(line));
    ended.thenRun(inBackground("outrider-signal-" + name, signal)::interrupt);
    return signal;
  }

  /** Signals a commit, if the process accepts signals. It does not block. */
  void committed(Table table) {
    CommitSignal signal = signals.get(table);
    if (signal != null) {
      signal.request();
    }
  }

  /** Sends a message without blocking. If the process has ended, {@link #ended} reports that. */
  void send(Map<String, Object> message) {
    input.send(Json.of(message));
  }

  /** Waits until it delivers, or has ended successfully. Otherwise it ends it, and throws. */
  void awaitStart(Duration timeout) {
    try {
      // Spring closes a context that is still starting only if that thread waits without a timeout.
      CompletableFuture.anyOf(ready, ended)
          .completeOnTimeout(null, timeout.toMillis(), TimeUnit.MILLISECONDS).get();
    } catch (InterruptedException | ExecutionException e) {
      stop();
      Thread.currentThread().interrupt();
      throw new IllegalStateException("Outrider's start was interrupted", e);
    }
    if (ready.isDone() || ended.getNow(-1) == 0) {
      return;
    }
    String problem = ended.isDone()
        ? describeEnd()
        : "it was not ready within outrider.embedded.start-timeout (" + timeout.toSeconds()
            + " s)\n" + String.join("\n", otherOutput);
    process.destroyForcibly().onExit().join();
    throw new IllegalStateException("Outrider did not start: " + problem.strip() + "\n(starter "
        + Objects.requireNonNullElse(Child.class.getPackage().getImplementationVersion(), "devel")
        + "; " + binary + " is " + binaryVersion() + ")");
  }

  private String binaryVersion() {
    try {
      Process asked = new ProcessBuilder(binary.toString(), "version").start();
      asked.onExit().completeOnTimeout(asked, 5, TimeUnit.SECONDS).join();
      asked.toHandle().destroyForcibly();
      byte[] text = asked.getInputStream().readNBytes(asked.getInputStream().available());
      return new String(text, StandardCharsets.UTF_8).lines().findFirst().orElse("unknown");
    } catch (IOException e) {
      return "unknown";
    }
  }

  boolean isReady() {
    return ready.isDone();
  }

  CompletableFuture<Integer> ended() {
    return ended;
  }

  /** Returns why a process that has ended did so. */
  String describeEnd() {
    return failure.isEmpty()
        ? "exit code " + ended.join() + "\n" + String.join("\n", otherOutput)
        : String.join("\n", failure);
  }

  /** Stops the workers and begins their shutdown wait. It does not block. */
  void stopTasks() {
    send(Map.of("stop_tasks", true));
  }

  /** Lets deliveries in progress finish, and ends a process that does not stop in time. */
  void stop() {
    send(Map.of("stop", true)); // the input stays open, because it carries the replies
    long limit = ready.getNow(Duration.ZERO).plus(STOP_MARGIN).toMillis();
    if (ended.copy().completeOnTimeout(-1, limit, TimeUnit.MILLISECONDS).join() == -1) {
      LOG.warn("Outrider did not stop in time, and is ended; unconfirmed work is repeated");
      process.destroyForcibly().onExit().join();
    }
  }
}
