package dev.outrider.task;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Supplier;
import org.apache.commons.logging.LogFactory;

/** Gives every admitted task and event a reply, whatever is thrown. */
final class Attempts {
  private Attempts() {}

  /**
   * Runs an attempt with an executor.
   *
   * @param release runs once before the reply, also if the executor cannot start a thread
   */
  static CompletableFuture<Reply> start(
      Executor executor, Supplier<Reply> attempt, Runnable release) {
    CompletableFuture<Reply> started;
    try {
      started = CompletableFuture.supplyAsync(attempt, executor);
    } catch (RuntimeException | OutOfMemoryError e) {
      started = CompletableFuture.completedFuture(
          new Reply(Reply.Kind.UNSTARTED, "cannot start a thread: " + e));
    }
    return started.handle((reply, failure) -> {
      release.run();
      return failure == null ? reply : describe(failure.getCause());
    });
  }

  private static Reply describe(Throwable failure) {
    LogFactory.getLog(Attempts.class).error("An attempt failed outside its method", failure);
    return Reply.of(PayloadMethod.outcomeOf(failure));
  }
}
