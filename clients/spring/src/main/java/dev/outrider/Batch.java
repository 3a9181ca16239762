package dev.outrider;

import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.springframework.lang.CheckReturnValue;

/**
 * Names a set of tasks, its members, and the task that follows them. A batch is immutable: each
 * option returns a copy. Store it with {@link Outbox#enqueueBatch}.
 */
public final class Batch {
  private final String name;
  private final @Nullable Task then;
  private final @Nullable String parent;

  private Batch(String name, @Nullable Task then, @Nullable String parent) {
    this.name = name;
    this.then = then;
    this.parent = parent;
  }

  /**
   * Creates a batch. The name has at most 255 characters, and does not end with a space. It cannot
   * be used again until retention has deleted the batch.
   */
  public static Batch named(String name) {
    return new Batch(Objects.requireNonNull(name, "name is null"), null, null);
  }

  /**
   * Sets the task that is enqueued once, when every member has completed. A failed or canceled
   * member keeps it waiting. It cannot have a unique key, a member key, a delay or a time.
   */
  @CheckReturnValue
  public Batch then(Task task) {
    return new Batch(name, Objects.requireNonNull(task, "task is null"), parent);
  }

  /**
   * Makes the task of {@link #then} a member of another batch, which must be open. That batch then
   * waits for this one, and canceling it cancels this one too.
   */
  @CheckReturnValue
  public Batch parent(String parent) {
    return new Batch(name, then, Objects.requireNonNull(parent, "parent is null"));
  }

  public String getName() {
    return name;
  }

  public @Nullable Task getThen() {
    return then;
  }

  public @Nullable String getParent() {
    return parent;
  }

  @Override
  public String toString() {
    return "batch " + name;
  }
}
