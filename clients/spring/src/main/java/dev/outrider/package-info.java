/** Enqueues events and tasks in the current transaction. Start with {@link dev.outrider.Outbox}. */
@NullMarked
package dev.outrider;

import org.jspecify.annotations.NullMarked;
