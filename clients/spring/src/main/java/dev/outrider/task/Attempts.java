package dev.outrider.task;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Supplier;
import org.apache.commons.logging.LogFactory;

/** Gives every admitted task and event a response, whatever is thrown. */
final class Attempts {
  private Attempts() {}

  /**
   * Runs an attempt with an executor.
   *
   * @param release runs once before the response, also if the executor cannot start a thread
   */
  static CompletableFuture<TaskResponse> start(
      Executor executor, Supplier<TaskResponse> attempt, Runnable release) {
    CompletableFuture<TaskResponse> started;
    try {
      started = CompletableFuture.supplyAsync(attempt, executor);
    } catch (RuntimeException | OutOfMemoryError e) {
      started = CompletableFuture.completedFuture(
          TaskResponse.refusal(503, "cannot start a thread: " + e));
    }
    return started.handle((response, failure) -> {
      release.run();
      return failure == null ? response : describe(failure.getCause());
    });
  }

  private static TaskResponse describe(Throwable failure) {
    LogFactory.getLog(Attempts.class).error("An attempt failed outside its method", failure);
    return TaskResponse.of(PayloadMethod.outcomeOf(failure));
  }
}
