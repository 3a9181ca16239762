package dev.outrider.task;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;

import dev.outrider.OutboxListener;
import dev.outrider.OutboxListener.From;
import dev.outrider.PayloadCodec;
import dev.outrider.autoconfigure.OutriderTaskAutoConfiguration;
import dev.outrider.inbox.Idempotent;
import dev.outrider.json.PayloadCodecs;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.beans.factory.support.DefaultListableBeanFactory;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;

class ListenerStartupTest {
  sealed interface Order {}

  record Placed() implements Order {}

  record Paid() implements Order {}

  static class Valid {
    @OutboxListener("view")
    void any(Order event) {}

    @OutboxListener(value = "view", from = From.NOW)
    void paid(Paid event) {}

    @OutboxListener(value = "audit", allTypes = true)
    void all(String json) {}

    @OutboxListener(value = "audit", types = "Paid")
    void named(Order event) {}
  }

  private static OutboxListeners listeners(Object bean) {
    var beans = new DefaultListableBeanFactory();
    beans.registerSingleton("bean", bean);
    return new OutboxListeners(beans);
  }

  @Test
  void selectsTheMostSpecificMethod() {
    OutboxListeners listeners = listeners(new Valid());
    assertThat(listeners.entries()).containsExactly(
        Map.of("name", "audit", "types", List.of()), Map.of("name", "view", "types", List.of("Order", "Paid", "Placed"), "from", "now"));
    assertThat(listeners.receiverOf("view", "Paid").method().toString()).endsWith(".paid");
    assertThat(listeners.receiverOf("view", "Placed").method().payloadType()).isEqualTo(Placed.class);
    assertThat(listeners.receiverOf("audit", "Paid").method().payloadType()).isEqualTo(Paid.class);
    assertThat(listeners.receiverOf("audit", "").method().toString()).endsWith(".all");
  }

  interface Open {}

  @Test
  void refusesWhatWouldLoseEvents() {
    Map.of("receives the type \"Paid\" twice", new Valid() {
      @OutboxListener(value = "view", types = "Paid")
      void again() {}
    }, "receives all types twice", new Valid() {
      @OutboxListener(value = "audit", allTypes = true)
      void again() {}
    }, "another method of the listener \"view\" has from", new Valid() {
      @OutboxListener(value = "view", from = From.EARLIEST)
      void placed(Placed event) {}
    }, "or set allTypes = true", new Object() {
      @OutboxListener("view")
      void raw(String json) {}
    }, "would receive nothing", new Object() {
      @OutboxListener("view")
      void open(Open event) {}
    }, "needs a name", new Object() {
      @OutboxListener("")
      void paid(Paid event) {}
    }, "give each its own consumer name", new Object() {
      @OutboxListener("one")
      @Idempotent("shop")
      void one(Paid event) {}

      @OutboxListener("two")
      @Idempotent("shop")
      void two(Paid event) {}
    }).forEach((problem, bean) -> assertThatIllegalStateException().isThrownBy(listeners(bean)::names).withMessageContaining(problem));
  }

  @Test
  @ExtendWith(OutputCaptureExtension.class)
  void warnsWithoutEmbeddedMode(CapturedOutput log) {
    new ApplicationContextRunner().withConfiguration(AutoConfigurations.of(OutriderTaskAutoConfiguration.class))
        .withBean(PayloadCodec.class, PayloadCodecs::standalone).withBean(Valid.class)
        .run(context -> assertThat(log).containsOnlyOnce("The listeners [audit, view] receive nothing"));
  }
}
