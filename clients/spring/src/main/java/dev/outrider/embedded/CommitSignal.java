package dev.outrider.embedded;

import java.util.ArrayList;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;

/**
 * Signals the commits to one table, from the thread that runs it, until that is interrupted.
 *
 * <p>After a signal, it pauses for a time that grows with the commits that the signal covered.
 * Occasional commits are thus signaled at once. Above about 100 a second, the pause stays near its
 * maximum, and the child's polls find the rows in batches.
 */
final class CommitSignal implements Runnable {
  private static final long MIN_PAUSE_MILLIS = 5;
  private static final long PAUSE_MILLIS_PER_COMMIT = 10;
  private static final int MAX_COUNTED_COMMITS = 6;

  private final BlockingQueue<Boolean> commits = new ArrayBlockingQueue<>(MAX_COUNTED_COMMITS);
  private final Runnable send;

  CommitSignal(Runnable send) {
    this.send = send;
  }

  /** Requests a signal without blocking. If the queue is full, one is already pending. */
  void request() {
    commits.offer(true);
  }

  @Override
  public void run() {
    try {
      while (true) {
        commits.take();
        int further = commits.drainTo(new ArrayList<>());
        send.run();
        Thread.sleep(MIN_PAUSE_MILLIS + further * PAUSE_MILLIS_PER_COMMIT);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
