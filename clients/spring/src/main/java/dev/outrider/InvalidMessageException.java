package dev.outrider;

import org.jspecify.annotations.Nullable;

/** Reports an event or task that was refused. Nothing in its batch was written. */
public final class InvalidMessageException extends IllegalArgumentException {
  private static final long serialVersionUID = 1L;

  private final int index;
  private final String field;

  /** Creates the exception. The message must not contain the value, which may be confidential. */
  public InvalidMessageException(
      int index, String field, String message, @Nullable Throwable cause) {
    super(message, cause);
    this.index = index;
    this.field = field;
  }

  /** Returns the position of the event or task in the call, or -1 for an option of a batch. */
  public int getIndex() {
    return index;
  }

  /** Returns the name of the refused field, such as "key" or "headers". */
  public String getField() {
    return field;
  }
}
