package dev.outrider.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import dev.outrider.task.TaskHandler;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.test.context.SpringBootTest;

/** An ordinary test of an application that has the embedded package. */
@SpringBootTest(classes = H2Test.Application.class, webEnvironment = SpringBootTest.WebEnvironment.NONE,
    properties = {"spring.datasource.url=jdbc:h2:mem:embedded", "outrider.embedded.enabled=true", "outrider.migrations.enabled=true",
        "outrider.destinations.orders.to=order-events"})
class H2Test {
  @EnableAutoConfiguration
  static class Application {
    @TaskHandler("Quick")
    void quick() {}
  }

  @Test
  void startsWithoutAChild(@Autowired EmbeddedOutrider outrider) {
    assertThat(outrider.isRunning()).isFalse();
    assertThat(Applications.children()).isEmpty();
  }
}
