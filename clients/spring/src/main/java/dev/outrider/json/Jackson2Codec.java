package dev.outrider.json;

import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.SerializationFeature;
import com.fasterxml.jackson.databind.json.JsonMapper;
import dev.outrider.PayloadCodec;
import java.io.IOException;
import java.lang.reflect.Type;
import org.jspecify.annotations.Nullable;
import org.springframework.util.function.SingletonSupplier;

/** Converts payloads with Jackson 2. */
public final class Jackson2Codec implements PayloadCodec {
  private final ObjectMapper mapper;
  private final SingletonSupplier<ObjectMapper> observed;
  /** Is created on first use, when the application has finished configuring its mapper. */
  private final SingletonSupplier<ObjectMapper> decoder;

  /** Uses a mapper with the modules on the class path and Spring Boot's defaults. */
  public Jackson2Codec() {
    this(
        JsonMapper.builder()
            .findAndAddModules()
            .disable(SerializationFeature.WRITE_DATES_AS_TIMESTAMPS)
            .disable(SerializationFeature.WRITE_DURATIONS_AS_TIMESTAMPS)
            .disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES)
            .build());
  }

  /** Uses the given mapper. */
  public Jackson2Codec(ObjectMapper mapper) {
    this.mapper = mapper;
    this.observed = SingletonSupplier.of(() -> Jackson2Fields.addTo(mapper));
    this.decoder = SingletonSupplier.of(() -> KotlinObjects.addTo(mapper));
  }

  @Override
  public byte[] serialize(Object value) {
    try {
      return mapper.writeValueAsBytes(value);
    } catch (IOException e) {
      throw new IllegalArgumentException(e.getMessage(), e);
    }
  }

  @Override
  public @Nullable Object deserialize(byte[] bytes, Type type) {
    try {
      return decoder.obtain().readerFor(mapper.constructType(type))
          .without(DeserializationFeature.ADJUST_DATES_TO_CONTEXT_TIME_ZONE)
          .readValue(bytes);
    } catch (IOException e) {
      throw new IllegalArgumentException(e.getMessage(), e);
    }
  }

  @Override
  public @Nullable String findRenamedField(byte[] bytes, Type type) {
    return Jackson2Fields.findRenamed(observed.obtain(), bytes, type);
  }
}
