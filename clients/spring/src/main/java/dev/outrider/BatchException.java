package dev.outrider;

/** Reports that the stored batches or tasks do not allow a call for a batch. */
@SuppressWarnings("serial")
public abstract sealed class BatchException extends RuntimeException {
  private BatchException(String batch, String problem) {
    super("batch \"" + batch + "\" " + problem);
  }

  /** A batch already has the name. Nothing was added, and the transaction remains usable. */
  public static final class Exists extends BatchException {
    /** Creates the exception for a batch's name. */
    public Exists(String batch) {
      super(batch, "already exists; use a new name, also after a batch has ended");
    }
  }

  /** The batch has completed or is missing. Nothing was added, and the transaction is usable. */
  public static final class Closed extends BatchException {
    /** Creates the exception for a batch's name. */
    public Closed(String batch) {
      super(batch, "has completed or does not exist; add members in the transaction that creates"
          + " the batch, or in the handler of a member");
    }
  }

  /**
   * Another task holds the unique key of a member, so the batch would not wait for that work. The
   * transaction must roll back.
   */
  public static final class UniqueTaken extends BatchException {
    /** Creates the exception for a batch's name. */
    public UniqueTaken(String batch) {
      super(batch, "has a member whose unique key another task holds; roll back, and use memberKey"
          + " instead of unique to avoid duplicates within a batch");
    }
  }
}
