package dev.outrider.json;

import dev.outrider.PayloadCodec;
import java.lang.reflect.Type;
import org.jspecify.annotations.Nullable;
import org.springframework.util.function.SingletonSupplier;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.cfg.DateTimeFeature;
import tools.jackson.databind.json.JsonMapper;

/** Converts payloads with Jackson 3. */
public final class Jackson3Codec implements PayloadCodec {
  private final JsonMapper mapper;
  private final SingletonSupplier<JsonMapper> observed;

  /** Uses a mapper with the modules on the class path and Spring Boot's defaults. */
  public Jackson3Codec() {
    this(JsonMapper.builder().findAndAddModules().build());
  }

  /** Uses the given mapper. */
  public Jackson3Codec(JsonMapper mapper) {
    this.mapper = mapper;
    this.observed = SingletonSupplier.of(() -> Jackson3Fields.addTo(mapper));
  }

  @Override
  public byte[] serialize(Object value) {
    try {
      return mapper.writeValueAsBytes(value);
    } catch (JacksonException e) {
      throw new IllegalArgumentException(e.getMessage(), e);
    }
  }

  @Override
  public @Nullable Object deserialize(byte[] bytes, Type type) {
    try {
      return mapper.readerFor(mapper.constructType(type))
          .without(DateTimeFeature.ADJUST_DATES_TO_CONTEXT_TIME_ZONE)
          .readValue(bytes);
    } catch (JacksonException e) {
      throw new IllegalArgumentException(e.getMessage(), e);
    }
  }

  @Override
  public @Nullable String findRenamedField(byte[] bytes, Type type) {
    return Jackson3Fields.findRenamed(observed.obtain(), bytes, type);
  }
}
