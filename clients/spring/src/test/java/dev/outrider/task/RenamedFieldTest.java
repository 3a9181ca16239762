package dev.outrider.task;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.annotation.JsonAlias;
import com.fasterxml.jackson.annotation.JsonAnySetter;
import com.fasterxml.jackson.annotation.JsonCreator;
import com.fasterxml.jackson.annotation.JsonFormat;
import com.fasterxml.jackson.annotation.JsonIgnoreProperties;
import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonSubTypes;
import com.fasterxml.jackson.annotation.JsonTypeInfo;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.PropertyNamingStrategies;
import dev.outrider.PayloadCodec;
import dev.outrider.json.Jackson2Codec;
import dev.outrider.json.Jackson3Codec;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import tools.jackson.databind.json.JsonMapper;

class RenamedFieldTest {
  record Charge(long orderId, long minor) {}

  record Aliased(@JsonAlias("amount") long minor) {}

  record Boxed(Long minor, String note) {}

  record Omitted(@JsonInclude(JsonInclude.Include.NON_DEFAULT) long minor) {}

  @JsonIgnoreProperties(ignoreUnknown = true, value = "retired")
  record Tolerant(long minor) {}

  record Validated(long minor) {
    Validated {
      if (minor <= 0) {
        throw new IllegalArgumentException("not positive");
      }
    }
  }

  record Basket(List<Charge> lines, Map<String, Charge> byKey, Basket next, Payment payment) {}

  record Loose(@JsonFormat(with = JsonFormat.Feature.ACCEPT_CASE_INSENSITIVE_PROPERTIES) Charge charge) {}

  @JsonTypeInfo(use = JsonTypeInfo.Id.NAME, property = "kind", visible = true)
  @JsonSubTypes(@JsonSubTypes.Type(value = Card.class, name = "card"))
  interface Payment {}

  record Card(int last4) implements Payment {}

  static class Bean {
    public int limit = 10;
    private long minor;

    public void setMinor(long minor) {
      this.minor = minor;
    }

    public long getTotal() {
      return minor;
    }
  }

  static class Open {
    public long minor;
    @JsonAnySetter public Map<String, Object> rest = new HashMap<>();
  }

  static class Flat {
    public boolean urgent;
    @JsonUnwrapped(prefix = "p_") public Bean price;
  }

  static class Custom {
    public long minor;

    @JsonCreator(mode = JsonCreator.Mode.DELEGATING)
    Custom(Map<String, Long> ignored) {}
  }

  static class Handlers {
    final List<Object> received = new ArrayList<>();

    @TaskHandler
    void charge(Charge charge) {
      received.add(charge);
    }

    @TaskHandler
    void aliased(Aliased charge) {
      received.add(charge);
    }

    @TaskHandler(allowMissingFields = true)
    void lenient(Bean bean) {
      received.add(bean.minor);
    }
  }

  static Stream<PayloadCodec> codecs() {
    return Stream.of(new Jackson2Codec(), new Jackson3Codec());
  }

  private static String renamed(PayloadCodec codec, Class<?> type, String json) {
    return codec.findRenamedField(json.replace('\'', '"').getBytes(UTF_8), type);
  }

  private static String both(String unknown, String missing) {
    return "it has the unknown field \"" + unknown + "\", and lacks field \"" + missing + "\"";
  }

  @ParameterizedTest
  @MethodSource("codecs")
  void retriesWithoutRunningTheHandler(PayloadCodec codec) {
    var bean = new Handlers();
    var handlers = new Loopback(bean, codec).handlers();
    String old = "{\"orderId\":1,\"amount\":5}";

    TaskOutcome outcome = handlers.run(TaskContext.of("Charge"), old);
    assertThat(outcome.kind()).isEqualTo(TaskOutcome.Kind.RETRY);
    assertThat(outcome.message()).contains(both("amount", "Charge.minor"));
    assertThat(bean.received).isEmpty();

    handlers.run(TaskContext.of("Aliased"), old);
    handlers.run(TaskContext.of("Bean"), old);
    handlers.run(TaskContext.of("Charge"), "{\"orderId\":1,\"minor\":5,\"note\":1}");
    assertThat(bean.received).containsExactly(new Aliased(5), 0L, new Charge(1, 5));
    assertThat(handlers.run(TaskContext.of("Charge"), "{\"orderId\":[],\"minor\":5,\"note\":1}").kind()).isEqualTo(TaskOutcome.Kind.FAIL);
  }

  @ParameterizedTest
  @MethodSource("codecs")
  void findsRenamedFields(PayloadCodec codec) {
    String charge = "{'orderId':1,'amount':5}";
    assertThat(renamed(codec, Tolerant.class, "{'amount':5}")).isEqualTo(both("amount", "Tolerant.minor"));
    assertThat(renamed(codec, Validated.class, "{'amount':5}")).isEqualTo(both("amount", "Validated.minor"));
    assertThat(renamed(codec, Bean.class, "{'amount':5}")).isEqualTo(both("amount", "Bean.minor"));
    assertThat(renamed(codec, Charge.class, "{'orderId':1,'Minor':5}")).isEqualTo(both("Minor", "Charge.minor"));
    assertThat(renamed(codec, Basket.class, "{'next':{'lines':[" + charge + "]}}")).isEqualTo(both("amount", "Charge.minor"));
    assertThat(renamed(codec, Basket.class, "{'byKey':{'ann':" + charge + "}}")).isEqualTo(both("amount", "Charge.minor"));
    assertThat(renamed(codec, Basket.class, "{'minor':5,'lines':[{'orderId':1}]}")).isEqualTo(both("minor", "Charge.minor"));
    assertThat(renamed(codec, Basket.class, "{'payment':{'digits':1,'kind':'card'}}")).isEqualTo(both("digits", "Card.last4"));
    assertThat(renamed(codec, Flat.class, "{'urgent':true,'p_limit':1,'p_amount':5}")).isEqualTo(both("p_amount", "Bean.p_minor"));
  }

  @ParameterizedTest
  @MethodSource("codecs")
  void acceptsOtherPayloads(PayloadCodec codec) {
    Map<String, Class<?>> payloads = Map.ofEntries(
        Map.entry("{'orderId':1}", Charge.class),
        Map.entry("{'x':", Charge.class),
        Map.entry("{'boxed':5}", Boxed.class),
        Map.entry("{'omitted':5}", Omitted.class),
        Map.entry("{'retired':5}", Tolerant.class),
        Map.entry("{'minor':5,'x':1}", Bean.class),
        Map.entry("{'total':5}", Bean.class),
        Map.entry("{'open':5}", Open.class),
        Map.entry("{'custom':5}", Custom.class),
        Map.entry("{'p_minor':5}", Flat.class),
        Map.entry("{'charge':{'ORDERID':1}}", Loose.class),
        Map.entry("{'payment':{'kind':'card'}}", Basket.class));
    payloads.forEach((json, type) -> assertThat(renamed(codec, type, json)).as(json).isNull());
  }

  @Test
  void followsTheMappersNames() {
    for (PayloadCodec codec : List.of(
        new Jackson2Codec(new ObjectMapper().setPropertyNamingStrategy(PropertyNamingStrategies.SNAKE_CASE)),
        new Jackson3Codec(JsonMapper.builder().propertyNamingStrategy(tools.jackson.databind.PropertyNamingStrategies.SNAKE_CASE).build()))) {
      assertThat(renamed(codec, Charge.class, "{'order_id':1,'minor':5,'x':1}")).isNull();
      assertThat(renamed(codec, Charge.class, "{'orderId':1,'minor':5}")).isEqualTo(both("orderId", "Charge.order_id"));
    }
  }
}
