package dev.outrider.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import dev.outrider.TestDatabase;
import dev.outrider.autoconfigure.OutriderEmbeddedAutoConfiguration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;

class ChildInTestsTest extends Applications {
  @Test
  @ExtendWith(OutputCaptureExtension.class)
  void startsOnlyWithTheExplicitProperty(CapturedOutput log) {
    try (var db = TestDatabase.empty(TestDatabase.Server.POSTGRES)) {
      var test = application(db.dataSource()).withBean(Jobs.class).withBean(OutriderEmbeddedAutoConfiguration.TEST_MARKER, Object.class, Object::new);
      test.run(context -> assertThat(context.getBean(EmbeddedOutrider.class).isRunning()).isFalse());
      test.withPropertyValues("outrider.embedded.enabled=true").run(context -> until(() -> context.getBean(Jobs.class).done.contains("tick")));
      assertThat(log).containsOnlyOnce("delivers no events or tasks in this test");
    }
  }
}
