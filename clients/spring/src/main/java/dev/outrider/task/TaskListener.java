package dev.outrider.task;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import io.micrometer.observation.ObservationRegistry;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.time.Clock;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Phaser;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.jspecify.annotations.Nullable;
import org.springframework.context.SmartLifecycle;
import org.springframework.scheduling.concurrent.CustomizableThreadFactory;

/**
 * Serves tasks on an address of its own, with the JDK's HTTP server. It needs no web framework, and
 * no filter of the application applies to it.
 */
public final class TaskListener implements SmartLifecycle {
  /** Starts before the web server, and has stopped before the beans are destroyed. */
  public static final int PHASE = DEFAULT_PHASE - 4096;

  /** The default time that running handlers have to finish when the listener stops. */
  public static final Duration DEFAULT_SHUTDOWN_WAIT = Duration.ofSeconds(20);

  private static final Log LOG = LogFactory.getLog(TaskListener.class);
  private static final int BACKLOG = 1024;
  private static final Duration WAIT_AFTER_INTERRUPT = Duration.ofSeconds(3);

  /**
   * How a listener serves.
   *
   * @param maxBody the maximum size of a request body in bytes
   * @param autoStartup whether it starts with the application context
   */
  public record Options(
      InetSocketAddress address, List<String> secrets, long maxBody, boolean autoStartup) {
    @Override
    public String toString() {
      return address.toString();
    }
  }

  /** The parties of {@code requests} are the unanswered requests, and the listener itself. */
  private record Running(HttpServer server, ExecutorService threads, Phaser requests) {}

  private final TaskHandlers handlers;
  private final Options options;
  private final Duration shutdownWait;
  private final TaskProtocol protocol;
  private volatile @Nullable Running running;

  /** Creates a listener that is not started, with the default shutdown wait. */
  public TaskListener(TaskHandlers handlers, Options options, ObservationRegistry observations) {
    this(handlers, options, observations, DEFAULT_SHUTDOWN_WAIT);
  }

  /**
   * Creates a listener that is not started.
   *
   * @param shutdownWait the time that running handlers have to finish in {@link #stop}
   */
  public TaskListener(
      TaskHandlers handlers, Options options, ObservationRegistry observations,
      Duration shutdownWait) {
    this.handlers = handlers;
    this.options = options;
    this.shutdownWait = shutdownWait;
    protocol = new TaskProtocol(handlers, new WebhookVerifier(options.secrets(), Clock.systemUTC()),
        TaskProtocol.checkMaxBody(options.maxBody()), observations);
  }

  /** Returns the port of a started listener. */
  public int port() {
    return Objects.requireNonNull(running, "not started").server().getAddress().getPort();
  }

  @Override
  public synchronized void start() {
    protocol.running().resume();
    if (running != null) {
      return;
    }
    // The server sends a body after its headers, which would otherwise wait for an acknowledgment.
    System.getProperties().putIfAbsent("sun.net.httpserver.nodelay", "true");
    HttpServer server;
    try {
      server = HttpServer.create(options.address(), BACKLOG);
    } catch (IOException e) {
      throw new UncheckedIOException("cannot listen for tasks on " + options.address(), e);
    }
    var threads = new CustomizableThreadFactory("outrider-task-");
    threads.setDaemon(true);
    ExecutorService executor = Executors.newCachedThreadPool(threads);
    server.setExecutor(executor);
    var requests = new Phaser(1);
    server.createContext("/", exchange -> {
      requests.register();
      try {
        serve(exchange);
      } finally {
        requests.arriveAndDeregister();
      }
    });
    server.start();
    running = new Running(server, executor, requests);
    LOG.info("Serving " + handlers.describe() + " on " + server.getAddress());
  }

  private void serve(HttpExchange exchange) throws IOException {
    try (exchange) {
      var headers = new TreeMap<String, String>(String.CASE_INSENSITIVE_ORDER);
      exchange.getRequestHeaders().forEach((name, values) -> headers.put(name, values.get(0)));
      TaskResponse answer =
          protocol.serve(exchange.getRequestMethod(), headers, exchange.getRequestBody());
      byte[] body = answer.bytes();
      answer.allHeaders().forEach(exchange.getResponseHeaders()::set);
      exchange.sendResponseHeaders(answer.status(), body.length == 0 ? -1 : body.length);
      if (body.length > 0) {
        exchange.getResponseBody().write(body);
      }
    }
  }

  /**
   * Interrupts the threads of the running handlers, and refuses tasks until the next call of {@link
   * #start}. A handler that then throws uses no attempt, and one that returns completes its task.
   */
  public void interruptHandlers() {
    protocol.running().interrupt();
  }

  /**
   * Refuses new tasks, and lets running handlers finish during the shutdown wait. It then
   * interrupts them, and waits up to three seconds for their responses. After {@link
   * #interruptHandlers}, it does not wait.
   */
  @Override
  public synchronized void stop() {
    Running stopping = running;
    if (stopping == null) {
      return;
    }
    if (!protocol.running().isInterrupted()) {
      protocol.running().drain();
      int phase = stopping.requests().arrive();
      awaitResponses(stopping.requests(), phase, shutdownWait);
      interruptHandlers();
      awaitResponses(stopping.requests(), phase, WAIT_AFTER_INTERRUPT);
    }
    stopping.server().stop(0);
    stopping.threads().shutdownNow();
    running = null; // not before, because Spring waits only for a bean that is running
  }

  private static void awaitResponses(Phaser requests, int phase, Duration limit) {
    try {
      requests.awaitAdvanceInterruptibly(phase, limit.toMillis(), TimeUnit.MILLISECONDS);
    } catch (TimeoutException e) {
      LOG.debug("task requests are still unanswered after " + limit);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  @Override
  public boolean isRunning() {
    return running != null;
  }

  @Override
  public boolean isAutoStartup() {
    return options.autoStartup();
  }

  @Override
  public int getPhase() {
    return PHASE;
  }
}
