package dev.outrider.task;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.InstanceOfAssertFactories.LIST;

import dev.outrider.MessageType;
import dev.outrider.OutboxListener;
import dev.outrider.OutboxListener.From;
import dev.outrider.PayloadCodec;
import dev.outrider.autoconfigure.OutriderEmbeddedAutoConfiguration;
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
        Map.of("name", "audit", "holds_connection", false, "types", List.of(), "type_from", List.of()),
        Map.of("name", "view", "holds_connection", false, "types", List.of("Order", "Paid", "Placed"), "type_from", List.of(Map.of("types", List.of("Paid"), "from", "now"))));
    assertThat(listeners.receiverOf("view", "Paid").method().toString()).endsWith(".paid");
    assertThat(listeners.receiverOf("view", "Placed").method().payloadType()).isEqualTo(Placed.class);
    assertThat(listeners.receiverOf("audit", "Paid").method().payloadType()).isEqualTo(Paid.class);
    assertThat(listeners.receiverOf("audit", "").method().toString()).endsWith(".all");
  }

  @Test
  void eachMethodStatesWhereItsOwnTypesBegin() {
    var entry = listeners(new Object() {
      @OutboxListener(value = "view", from = From.EARLIEST)
      void on(Order event) {}

      @OutboxListener(value = "view", from = From.NOW)
      void on(Paid event) {}

      @OutboxListener(value = "view", allTypes = true, from = From.NOW)
      void on(String json) {}
    }).entries().getFirst();
    assertThat(entry).doesNotContainKey("from").extractingByKey("type_from", LIST).containsExactlyInAnyOrder(
        Map.of("types", List.of("Order", "Placed"), "from", "earliest"), Map.of("types", List.of("Paid"), "from", "now"), Map.of("types", List.of(), "from", "now"));
  }

  interface Carts {
    sealed interface Order {}

    record Placed() {}

    record Emptied() implements Order {}
  }

  @MessageType("shipment")
  static class Shipment {}

  static class Express extends Shipment {}

  record Envelope<T>(T content) {}

  @Test
  void refusesTwoClassesWithOneType() {
    Map.of("Carts$Placed", new Valid() {
      @OutboxListener("carts")
      void otherListener(Carts.Placed event) {}
    }, "ListenerStartupTest$Placed", new Valid() {
      @OutboxListener("view")
      void sameListener(Carts.Placed event) {}
    }, "Express", new Object() {
      @OutboxListener("all")
      void any(Shipment event) {}

      @OutboxListener("express")
      void express(Express event) {}
    }, "Envelope<java.lang.Long>", new Object() {
      @OutboxListener("texts")
      void text(Envelope<String> event) {}

      @OutboxListener("numbers")
      void number(Envelope<Long> event) {}
    }).forEach((name, bean) -> assertThatIllegalStateException().isThrownBy(listeners(bean)::names)
        .withMessageContainingAll(name, "both have the event type", "@MessageType", "types = "));
  }

  @Test
  void acceptsOneNameIfNoEventCanBeMistaken() {
    assertThat(listeners(new Valid() {
      @OutboxListener("carts")
      void sealedParent(Carts.Order event) {}

      @OutboxListener(value = "copies", types = "Placed")
      void stated(Carts.Placed event) {}
    }).names()).containsExactly("audit", "carts", "copies", "view");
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
    }, "have no wildcards; list each type", new Valid() {
      @OutboxListener(value = "view", types = "order.*")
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

  private static ApplicationContextRunner withoutChild() {
    return new ApplicationContextRunner().withConfiguration(AutoConfigurations.of(OutriderTaskAutoConfiguration.class))
        .withBean(PayloadCodec.class, PayloadCodecs::standalone);
  }

  @Test
  @ExtendWith(OutputCaptureExtension.class)
  void needsAChildExceptInTestsOrIfItIsTurnedOff(CapturedOutput log) {
    var application = withoutChild().withBean(Valid.class);
    application.run(context -> assertThat(context).getFailure().hasMessageContainingAll("[audit, view]", "outrider-spring-boot-embedded", "enabled=false"));
    application.withPropertyValues("outrider.embedded.enabled=false").run(context -> assertThat(context).hasNotFailed());
    assertThat(log).contains("The listeners [audit, view] receive nothing");
    application.withBean(OutriderEmbeddedAutoConfiguration.TEST_MARKER, Object.class, Object::new).run(context -> assertThat(context).hasNotFailed());
  }

  static class Recurring {
    @TaskHandler(value = "Tick", every = "1h")
    void tick() {}
  }

  static class Failures {
    @OnTaskFailed("Charge")
    void failed() {}
  }

  @Test
  void refusesABeanThatTheSearchHasMissed() {
    for (Object bean : List.of(new Valid(), new Recurring(), new Failures())) {
      withoutChild().withBean("hidden", Object.class, () -> bean, definition -> definition.setLazyInit(true))
          .run(context -> assertThatThrownBy(() -> context.getBean("hidden")).hasMessageContainingAll("would never run", "@Lazy(false)"));
    }
  }

  @Test
  void findsALazyOrPrototypeBeanByItsClass() {
    for (String scope : List.of("singleton", "prototype")) {
      withoutChild().withPropertyValues("outrider.embedded.enabled=false").withBean("lazy", Valid.class, Valid::new, definition -> {
        definition.setLazyInit(true);
        definition.setScope(scope);
      }).run(context -> {
        assertThat(context.getBean("lazy")).isInstanceOf(Valid.class);
        assertThat(context.getBean(OutboxListeners.class).names()).containsExactly("audit", "view");
      });
    }
  }
}
