/** Serves the tasks that Outrider's HTTP workers send. */
@NullMarked
package dev.outrider.task;

import org.jspecify.annotations.NullMarked;
