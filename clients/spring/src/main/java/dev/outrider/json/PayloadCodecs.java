package dev.outrider.json;

import com.fasterxml.jackson.databind.ObjectMapper;
import dev.outrider.PayloadCodec;
import java.lang.reflect.Type;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.util.ClassUtils;
import tools.jackson.databind.json.JsonMapper;

/** Selects the codec for the Jackson version that the application uses. */
public final class PayloadCodecs {
  private static final boolean JACKSON_2 = present("com.fasterxml.jackson.databind.ObjectMapper");
  private static final boolean JACKSON_3 = present("tools.jackson.databind.json.JsonMapper");

  private PayloadCodecs() {}

  /** Returns a codec for the application's mapper, or {@link #standalone} if it has none. */
  public static PayloadCodec of(BeanFactory beans) {
    if (JACKSON_3) {
      JsonMapper mapper = beans.getBeanProvider(JsonMapper.class).getIfAvailable();
      if (mapper != null) {
        return new Jackson3Codec(mapper);
      }
    }
    if (JACKSON_2) {
      ObjectMapper mapper = beans.getBeanProvider(ObjectMapper.class).getIfAvailable();
      if (mapper != null) {
        return new Jackson2Codec(mapper);
      }
    }
    return standalone();
  }

  /** Returns a codec with its own mapper. Without Jackson, it accepts only bytes and strings. */
  public static PayloadCodec standalone() {
    if (JACKSON_3) {
      return new Jackson3Codec();
    }
    return JACKSON_2 ? new Jackson2Codec() : new NoJackson();
  }

  private static boolean present(String name) {
    return ClassUtils.isPresent(name, PayloadCodecs.class.getClassLoader());
  }

  private static final class NoJackson implements PayloadCodec {
    @Override
    public byte[] serialize(Object value) {
      throw missing(value.getClass());
    }

    @Override
    public @Nullable Object deserialize(byte[] bytes, Type type) {
      throw missing(type);
    }

    private static IllegalStateException missing(Type type) {
      return new IllegalStateException(
          "Outrider needs a JSON library to convert " + type.getTypeName()
              + ": add spring-boot-starter-json, or declare a PayloadCodec bean");
    }
  }
}
