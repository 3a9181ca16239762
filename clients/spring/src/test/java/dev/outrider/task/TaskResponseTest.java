package dev.outrider.task;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.SocketTimeoutException;
import org.junit.jupiter.api.Test;

class TaskResponseTest {
  private static String body(Throwable thrown) {
    return TaskResponse.of(Reply.of(TaskOutcome.retry(thrown.toString()).causedBy(thrown))).body();
  }

  @Test
  void namesTheRootCauseFirst() {
    var root = new SocketTimeoutException("Read timed out");
    assertThat(body(new IllegalStateException("가".repeat(5000), new IOException("lost", root))))
        .startsWith("the handler threw an exception: java.net.SocketTimeoutException: Read timed"
            + " out; wrapped in java.lang.IllegalStateException: 가");
    assertThat(body(root))
        .isEqualTo("the handler threw an exception: " + root);
  }

  @Test
  void endsAtACycleOfCauses() {
    var first = new IOException("first");
    first.initCause(new IOException("second", first));
    assertThat(body(first)).contains("first");
  }

  @Test
  void keepsTheMessageThatAHandlerHasChosen() {
    assertThat(TaskResponse.of(Reply.of(TaskOutcome.retry("busy"))).body()).isEqualTo("busy");
  }
}
