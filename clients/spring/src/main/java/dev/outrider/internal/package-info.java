/** Shared by the outbox implementations. Not a stable API. */
@NullMarked
package dev.outrider.internal;

import org.jspecify.annotations.NullMarked;
