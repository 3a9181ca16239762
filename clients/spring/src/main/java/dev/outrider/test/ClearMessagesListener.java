package dev.outrider.test;

import org.springframework.test.context.TestContext;
import org.springframework.test.context.support.AbstractTestExecutionListener;

/** Hides the messages of earlier tests. It runs after Sql scripts, which may empty the tables. */
final class ClearMessagesListener extends AbstractTestExecutionListener {
  @Override
  public void beforeTestMethod(TestContext test) {
    test.getApplicationContext()
        .getBeanProvider(RecordedMessages.class)
        .forEach(RecordedMessages::clear);
  }
}
