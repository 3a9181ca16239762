package dev.outrider.json;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.PropertyNamingStrategies;
import dev.outrider.PayloadCodec;
import dev.outrider.autoconfigure.OutriderAutoConfiguration;
import org.junit.jupiter.api.Test;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import tools.jackson.databind.json.JsonMapper;

class PayloadCodecsTest {
  record Paid(long orderId) {}

  private final ApplicationContextRunner jackson2 = new ApplicationContextRunner()
      .withConfiguration(AutoConfigurations.of(OutriderAutoConfiguration.class))
      .withBean(ObjectMapper.class, () -> new ObjectMapper().setPropertyNamingStrategy(PropertyNamingStrategies.SNAKE_CASE));
  private final ApplicationContextRunner both = jackson2.withBean(JsonMapper.class, JsonMapper::new);

  @Test
  void usesTheOnlyOrTheSelectedMapper() {
    assertWrites(jackson2, "{\"order_id\":1}");
    assertWrites(both.withPropertyValues("outrider.jackson-version=2"), "{\"order_id\":1}");
    assertWrites(both.withPropertyValues("outrider.jackson-version=3"), "{\"orderId\":1}");
  }

  @Test
  void doesNotChooseBetweenTwoMappers() {
    both.run(context -> assertThat(context).getFailure().hasMessageContaining("set outrider.jackson-version"));
    both.withPropertyValues("outrider.jackson-version=1")
        .run(context -> assertThat(context).getFailure().hasMessageContaining("must be 2 or 3"));
  }

  private static void assertWrites(ApplicationContextRunner runner, String json) {
    runner.run(context -> assertThat(context.getBean(PayloadCodec.class).encode(new Paid(1))).asString().isEqualTo(json));
  }
}
