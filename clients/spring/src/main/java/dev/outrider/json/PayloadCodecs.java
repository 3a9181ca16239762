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
    return of(beans, null);
  }

  /**
   * Returns a codec for the application's mapper of a Jackson version, or with its own mapper.
   *
   * @param version 2 or 3; null selects the version that has a mapper bean
   * @throws IllegalStateException if the version is absent, or is null although both have a bean
   */
  public static PayloadCodec of(BeanFactory beans, @Nullable Integer version) {
    boolean has2 = JACKSON_2 && beans.getBeanProvider(ObjectMapper.class).iterator().hasNext();
    boolean has3 = JACKSON_3 && beans.getBeanProvider(JsonMapper.class).iterator().hasNext();
    if (version == null) {
      if (has2 && has3) {
        throw new IllegalStateException(
            "The application has mappers of Jackson 2 and 3, which can write different JSON:"
                + " set outrider.jackson-version to 2 or 3. Earlier releases of Outrider used 3");
      }
      return has2 ? of(beans, 2) : has3 ? of(beans, 3) : standalone();
    }
    if (version == 2 && JACKSON_2) {
      return has2 ? new Jackson2Codec(beans.getBean(ObjectMapper.class)) : new Jackson2Codec();
    }
    if (version == 3 && JACKSON_3) {
      return has3 ? new Jackson3Codec(beans.getBean(JsonMapper.class)) : new Jackson3Codec();
    }
    throw new IllegalStateException(
        "outrider.jackson-version is " + version + ", but must be 2 or 3 and on the class path");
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
