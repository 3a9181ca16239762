package dev.outrider.embedded;

import dev.outrider.task.TaskListener;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.jspecify.annotations.Nullable;
import org.springframework.context.SmartLifecycle;
import org.springframework.dao.DataAccessException;

/** Keeps a child process running while the application does. */
public final class EmbeddedOutrider implements SmartLifecycle {
  /** The lifecycle phase in which the child starts. */
  public static final int PHASE = TaskListener.PHASE + 1;

  private static final Log LOG = LogFactory.getLog(EmbeddedOutrider.class);
  private static final long MAX_PAUSE_SECONDS = 30;

  private final Binary binary;
  private final ChildSettings settings;
  private final Duration startTimeout;
  private final boolean autoStartup;
  private volatile @Nullable Supervision supervision;

  /** Creates an instance that is not started. */
  public EmbeddedOutrider(
      Binary binary, ChildSettings settings, Duration startTimeout, boolean autoStartup) {
    this.binary = binary;
    this.settings = settings;
    this.startTimeout = startTimeout;
    this.autoStartup = autoStartup;
  }

  /** Returns the equivalent outrider.yaml. */
  public String configuration() {
    var text = new StringBuilder();
    new Child(binary.locate(), settings.forMode("print", settings.dataSource().observe(), false),
        null, (kind, line) -> text.append(line + "\n")).awaitStart(startTimeout);
    return text.toString();
  }

  @Override
  public void start() {
    if (settings.isEmpty() && settings.cleansInbox()) {
      startForCleanup();
    } else if (settings.isEmpty()) {
      LOG.warn("Nothing is delivered: the application has no @TaskHandler or @OutboxListener, and"
          + " neither outrider.destinations.NAME.to nor outrider.embedded.file is set");
    } else {
      start("run", false, (kind, text) -> {});
    }
    if (!isRunning()) {
      settings.migrate();
    }
  }

  private synchronized void start(
      String mode, boolean realDestinations, BiConsumer<String, String> listener) {
    if (supervision == null) {
      Supervision started;
      try {
        started = new Supervision(mode, realDestinations, listener);
      } catch (RuntimeException e) {
        settings.cleanUp();
        throw e;
      }
      Child.inBackground("outrider-supervisor", started::watch);
      supervision = started;
      settings.dataSource().reportRoutes(this::send);
      settings.database().watchCommits(table -> started.child.committed(table));
      settings.database().setAdoptedTable(settings.adoptedTable());
    }
  }

  /** Starts a child for a test, and waits until it is ready. The listener gets its messages. */
  public void startForTest(boolean realDestinations, BiConsumer<String, String> listener) {
    start("test", realDestinations, listener);
  }

  /** A consumer works without cleanup, so a failure does not stop the application. */
  private void startForCleanup() {
    try {
      start("run", false, (kind, text) -> {});
    } catch (RuntimeException e) {
      LOG.warn("The inbox is not cleaned until the next start: " + e.getMessage());
    }
  }

  /** Sends a message to the running child. */
  public void send(Map<String, Object> message) {
    Supervision current = supervision;
    if (current != null) {
      current.child.send(message);
    }
  }

  /**
   * Stops claiming tasks, and begins the shutdown wait of the running handlers. It does not wait
   * for them. Events are relayed until {@link #stop}, after which {@link #start} resumes both.
   */
  public void stopTasks() {
    Supervision current = supervision;
    if (current != null) {
      current.stopTasks();
    }
  }

  @Override
  public synchronized void stop() {
    Supervision current = supervision;
    if (current != null) {
      current.stop();
      settings.channel().finish();
      settings.cleanUp();
      supervision = null;
    }
  }

  @Override
  public boolean isRunning() {
    return supervision != null;
  }

  @Override
  public boolean isAutoStartup() {
    return autoStartup;
  }

  /** Starts before the web server, so that its requests find the listeners registered. */
  @Override
  public int getPhase() {
    return PHASE;
  }

  /** Replaces a child that ends, and passes on a new password or certificate. */
  private final class Supervision {
    private final String mode;
    private final boolean realDestinations;
    private final BiConsumer<String, String> listener;
    private final CountDownLatch stopping = new CountDownLatch(1);
    private volatile Child child;
    private volatile boolean tasksStopped;
    private Object login;
    /** Whether the child only waits for the database. */
    private boolean waits;

    Supervision(String mode, boolean realDestinations, BiConsumer<String, String> listener) {
      this.mode = mode;
      this.realDestinations = realDestinations;
      this.listener = listener;
      launch(mode.equals("run"));
    }

    private void receive(String kind, String text) {
      if (kind.equals("interrupt")) {
        settings.channel().interruptTasks();
      } else {
        listener.accept(kind, text);
      }
    }

    void watch() {
      long pause = 1;
      while (!stopsWithin(pause)) {
        try {
          if (child.ended().isDone()) {
            restart();
          } else {
            passOnLogin();
          }
          pause = 1;
        } catch (RuntimeException e) {
          pause = Math.min(2 * pause, MAX_PAUSE_SECONDS);
          if (stopping.getCount() > 0) {
            LOG.error(e.getMessage() + (e.getCause() == null ? "" : ": " + e.getCause())
                + "\nTrying again in " + pause + " s");
          }
        }
      }
    }

    private void passOnLogin() {
      Object current = settings.dataSource().login();
      if (!login.equals(current)) {
        child.send(Map.of("database", settings.dataSource().describe()));
        login = current; // not before, so that a file that is being written is read again
      }
    }

    private void restart() {
      boolean databaseAnswers = waits && child.ended().join() == 0;
      if (!databaseAnswers && stopping.getCount() > 0) {
        LOG.error("Starting Outrider again, because it has ended: " + child.describeEnd().strip());
      }
      launch(mode.equals("run") && !databaseAnswers);
    }

    /**
     * Starts a child. If the application cannot connect, a child in the mode wait comes first. With
     * a background start, that one reports ready, and {@link #watch} replaces it when it has ended.
     */
    private void launch(boolean mayWait) {
      Map<String, Object> application = connect(mayWait); // without the lock, because it can block
      synchronized (this) {
        if (stopping.getCount() == 0) {
          return;
        }
        login = settings.dataSource().login();
        child = new Child(binary.locate(),
            settings.forMode(application == null ? "wait" : mode, application, realDestinations),
            settings.channel(), this::receive);
        waits = application == null;
      }
      if (tasksStopped) {
        child.stopTasks();
      }
      child.awaitStart(startTimeout);
      if (waits && !child.isReady() && stopping.getCount() > 0) {
        launch(false);
      } else if (!waits && mode.equals("run") && !settings.isEmpty()) {
        BypassedOutbox.report(settings.database());
      }
    }

    /** Migrates, and describes the application's connection. Returns null if it must wait. */
    private @Nullable Map<String, Object> connect(boolean mayWait) {
      try {
        settings.migrate();
        return settings.dataSource().observe();
      } catch (DataAccessException e) {
        if (mayWait && settings.dataSource().hasAddress()) {
          return null; // if the server answers, the next connection reports the error
        }
        throw e;
      }
    }

    private boolean stopsWithin(long seconds) {
      try {
        return stopping.await(seconds, TimeUnit.SECONDS);
      } catch (InterruptedException e) {
        LOG.warn("Outrider is no longer supervised", e);
        return true;
      }
    }

    void stopTasks() {
      tasksStopped = true;
      child.stopTasks();
    }

    synchronized void stop() {
      stopping.countDown();
      child.stop();
    }
  }
}
