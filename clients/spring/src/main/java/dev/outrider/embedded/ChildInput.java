package dev.outrider.embedded;

import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import org.apache.commons.logging.LogFactory;

/**
 * Writes lines to a child, from the thread that runs it, until that is interrupted.
 *
 * <p>Senders never block, even if the child is frozen. The thread writes what has accumulated in
 * one operation, but never waits for more. The queue is short, because it has at most one reply for
 * each of the child's calls.
 */
final class ChildInput implements Runnable {
  private final BlockingQueue<String> lines = new LinkedBlockingQueue<>();
  private final OutputStream pipe;
  private volatile boolean closed;

  /** Creates an instance for a buffered stream. */
  ChildInput(OutputStream pipe) {
    this.pipe = pipe;
  }

  /** Queues a line, or drops it if the child has ended. */
  void send(String line) {
    if (!closed) {
      lines.add(line);
    }
  }

  void sendUnlessQueued(String line) {
    if (!lines.contains(line)) {
      send(line);
    }
  }

  @Override
  public void run() {
    try (pipe) {
      while (true) {
        for (String line = lines.take(); line != null; line = lines.poll()) {
          pipe.write(line.getBytes(StandardCharsets.UTF_8));
          pipe.write('\n');
        }
        pipe.flush();
      }
    } catch (IOException | InterruptedException e) {
      LogFactory.getLog(ChildInput.class).debug("Outrider no longer reads its input: " + e);
    } finally {
      closed = true;
      lines.clear();
    }
  }
}
