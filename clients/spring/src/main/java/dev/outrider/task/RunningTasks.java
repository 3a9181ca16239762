package dev.outrider.task;

import java.time.Instant;
import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** The tasks whose handlers run in this process. It decides whether another task can start. */
final class RunningTasks {
  private static final Reply RUNNING = new Reply(Reply.Kind.RUNNING,
      "an earlier attempt of this task, or a task with its unique key, is still running");
  private static final Reply STOPPING =
      new Reply(Reply.Kind.UNSTARTED, "the application is shutting down");

  private record Attempt(TaskContext task, String unique) {
    boolean holds(String key) {
      return unique.equals(key) && task.deadline().map(Instant.now()::isBefore).orElse(true);
    }
  }

  private final Map<String, Attempt> byId = new HashMap<>();
  private final Map<String, Thread> threadsById = new HashMap<>();
  private boolean draining;
  private boolean interrupted;

  /**
   * Registers a task, until {@link #remove}.
   *
   * @return null, or the refusal of a task that must not start
   */
  synchronized @Nullable Reply admit(TaskContext task) {
    String unique = task.headers().getOrDefault("Outrider-Unique", "");
    if (byId.containsKey(task.id())
        || !unique.isEmpty() && byId.values().stream().anyMatch(other -> other.holds(unique))) {
      return RUNNING;
    }
    if (draining) {
      return STOPPING;
    }
    if (interrupted) {
      return Reply.INTERRUPTED; // the request was in flight during the interrupt
    }
    byId.put(task.id(), new Attempt(task, unique));
    return null;
  }

  /** Assigns an admitted task to the current thread. Returns false after an interrupt. */
  synchronized boolean enter(TaskContext task) {
    if (!interrupted) {
      threadsById.put(task.id(), Thread.currentThread());
    }
    return !interrupted;
  }

  /**
   * Frees the current thread of its task, and reports whether it was interrupted. It clears the
   * thread's interrupt status, with which writing the response would close the connection.
   */
  synchronized boolean leave(TaskContext task) {
    threadsById.remove(task.id());
    Thread.interrupted();
    return interrupted;
  }

  synchronized void remove(TaskContext task) {
    byId.remove(task.id());
  }

  synchronized @Nullable TaskContext find(String id) {
    Attempt attempt = byId.get(id);
    return attempt == null ? null : attempt.task();
  }

  /** Refuses new tasks, and lets the running ones continue. */
  synchronized void drain() {
    draining = true;
  }

  /**
   * Refuses new tasks, and interrupts the threads of the running ones. A further call does nothing,
   * because it would disturb the handlers that are cleaning up.
   */
  synchronized void interrupt() {
    if (!interrupted) {
      interrupted = true;
      threadsById.values().forEach(Thread::interrupt);
    }
  }

  synchronized boolean isInterrupted() {
    return interrupted;
  }

  /** Accepts new tasks again. */
  synchronized void resume() {
    draining = false;
    interrupted = false;
  }
}
