package dev.outrider.inbox;

/** Reports a message without an event ID. */
final class MissingIdException extends IllegalArgumentException {
  private static final long serialVersionUID = 1;

  MissingIdException(String problem) {
    super("the listener needs an event ID, but " + problem + "; to let @Idempotent handle such"
        + " messages without the check for duplicates, set allowMissingId = true");
  }
}
