package dev.outrider.task;

import dev.outrider.TaskStatus;
import dev.outrider.internal.Json;
import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.CodingErrorAction;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Locale;
import java.util.Objects;
import java.util.OptionalDouble;
import org.jspecify.annotations.Nullable;

/**
 * How the call of a handler or a listener has ended. The channel sends its components, and {@link
 * TaskResponse} is its form in HTTP.
 *
 * @param message the result of a task that is done, or else the error
 * @param delay the seconds that the handler has asked to wait, or 0
 * @param retryAfter the Retry-After value of an API
 * @param ambiguous whether the cause of a hold can also be this task alone
 */
record Reply(Kind kind, String message, long delay, @Nullable String retryAfter, boolean ambiguous,
    OptionalDouble cost) {
  /** The channel has these names in lower case. */
  enum Kind {
    DONE, THREW, RETRY, FAIL, DEFER, SNOOZE, HOLD,
    RUNNING, INTERRUPTED, UNSTARTED, NO_HANDLER, TOO_LARGE
  }

  static final Reply DONE = new Reply(Kind.DONE, "");
  static final Reply INTERRUPTED =
      new Reply(Kind.INTERRUPTED, "the application's shutdown interrupted the task");
  static final Reply GIVEN_UP =
      new Reply(Kind.UNSTARTED, "Outrider had stopped waiting for the call");

  private static final int MAX_MESSAGE_BYTES = 1 << 20; // the worker refuses a longer one
  private static final int MAX_CAUSES = 50;

  Reply {
    // A handler can pass on an exception's null message.
    message = truncate(Objects.requireNonNullElse(message, ""));
  }

  Reply(Kind kind, String message) {
    this(kind, message, 0, null, false, OptionalDouble.empty());
  }

  static Reply tooLarge(int maxBody) {
    return new Reply(Kind.TOO_LARGE,
        "the body has more than " + maxBody + " bytes; see outrider.tasks.max-body");
  }

  static Reply of(TaskOutcome outcome) {
    return switch (outcome.kind()) {
      case COMPLETE -> new Reply(Kind.DONE, outcome.message());
      case FAIL -> new Reply(Kind.FAIL, outcome.message());
      case RETRY -> ofRetry(outcome);
      case DEFER -> waiting(switch (WaitHeaders.of(outcome).getOrDefault(WaitHeaders.WAIT, "")) {
        case "task" -> Kind.SNOOZE;
        case "type" -> Kind.HOLD;
        default -> Kind.DEFER;
      }, outcome.message(), outcome);
    };
  }

  /** The root cause of an exception is first, because columns cut the rest. */
  private static Reply ofRetry(TaskOutcome outcome) {
    Throwable thrown = outcome.cause();
    if (thrown == null || !Objects.equals(outcome.message(), thrown.toString())) {
      return waiting(Kind.RETRY, outcome.message(), outcome);
    }
    Throwable root = thrown;
    for (int i = 0; i < MAX_CAUSES && root.getCause() != null; i++) {
      root = root.getCause();
    }
    return waiting(Kind.THREW, root + (root == thrown ? "" : "; wrapped in " + thrown), outcome);
  }

  private static Reply waiting(Kind kind, String message, TaskOutcome outcome) {
    var stated = WaitHeaders.of(outcome);
    Duration delay = outcome.delay();
    long seconds =
        delay == null ? 0 : Math.max(1, delay.getSeconds() + (delay.getNano() > 0 ? 1 : 0));
    return new Reply(kind, message, seconds, stated.get(WaitHeaders.RETRY_AFTER),
        stated.containsKey(WaitHeaders.AMBIGUOUS), OptionalDouble.empty());
  }

  static String truncate(String text) {
    if (text.length() <= MAX_MESSAGE_BYTES / 3
        || text.getBytes(StandardCharsets.UTF_8).length <= MAX_MESSAGE_BYTES) {
      return text;
    }
    CharBuffer chars = CharBuffer.wrap(text);
    var room = ByteBuffer.allocate(MAX_MESSAGE_BYTES - TaskStatus.TRUNCATED_MARK.length());
    StandardCharsets.UTF_8.newEncoder().onMalformedInput(CodingErrorAction.REPLACE)
        .encode(chars, room, true);
    return text.substring(0, chars.position()) + TaskStatus.TRUNCATED_MARK;
  }

  Reply withCost(OptionalDouble reported) {
    return reported.isEmpty()
        ? this
        : new Reply(kind, message, delay, retryAfter, ambiguous, reported);
  }

  /** Returns the line that answers a call on the channel. The child requires its first member. */
  String toLine(long call) {
    var line = new StringBuilder("{\"reply\":").append(call);
    line.append(",\"outcome\":\"").append(kind.name().toLowerCase(Locale.ROOT)).append('"');
    if (!message.isEmpty()) {
      line.append(",\"message\":").append(Json.quoted(message));
    }
    if (delay > 0) {
      line.append(",\"delay\":").append(delay);
    }
    if (retryAfter != null) {
      line.append(",\"retry_after\":").append(Json.quoted(retryAfter));
    }
    if (ambiguous) {
      line.append(",\"ambiguous\":true");
    }
    cost.ifPresent(sum -> line.append(",\"cost\":").append(sum));
    return line.append('}').toString();
  }
}
