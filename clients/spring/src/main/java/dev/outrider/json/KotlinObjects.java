package dev.outrider.json;

import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.databind.BeanDescription;
import com.fasterxml.jackson.databind.DeserializationConfig;
import com.fasterxml.jackson.databind.DeserializationContext;
import com.fasterxml.jackson.databind.JsonDeserializer;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.deser.BeanDeserializerModifier;
import com.fasterxml.jackson.databind.deser.std.DelegatingDeserializer;
import com.fasterxml.jackson.databind.module.SimpleModule;
import java.io.IOException;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.stream.Stream;
import org.apache.commons.logging.LogFactory;
import org.springframework.core.KotlinDetector;
import org.springframework.util.ReflectionUtils;

/** Decodes a Kotlin {@code object} as its only instance. Jackson 2 would create a second one. */
@SuppressWarnings("serial")
final class KotlinObjects extends BeanDeserializerModifier {
  /** Returns a mapper that does so, and leaves the given one unchanged. */
  static ObjectMapper addTo(ObjectMapper mapper) {
    if (!KotlinDetector.isKotlinPresent()) {
      return mapper;
    }
    try {
      return mapper.copy().registerModule(new SimpleModule(KotlinObjects.class.getName())
          .setDeserializerModifier(new KotlinObjects()));
    } catch (IllegalStateException e) {
      LogFactory.getLog(KotlinObjects.class).warn("A Kotlin object in a payload can arrive as"
          + " another instance; declare it as a data object. " + e.getMessage());
      return mapper;
    }
  }

  @Override
  public JsonDeserializer<?> modifyDeserializer(
      DeserializationConfig config, BeanDescription bean, JsonDeserializer<?> deserializer) {
    Class<?> type = bean.getBeanClass();
    Field instance = ReflectionUtils.findField(type, "INSTANCE", type);
    if (instance == null || !isObject(type)) {
      return deserializer;
    }
    ReflectionUtils.makeAccessible(instance);
    return new Singleton(deserializer, instance);
  }

  /** Excludes a class that merely has a constant named INSTANCE. */
  private static boolean isObject(Class<?> type) {
    return KotlinDetector.isKotlinType(type)
        && Stream.of(type.getDeclaredFields()).allMatch(f -> Modifier.isStatic(f.getModifiers()))
        && Stream.of(type.getDeclaredConstructors())
            .allMatch(c -> Modifier.isPrivate(c.getModifiers()) && c.getParameterCount() == 0);
  }

  private static final class Singleton extends DelegatingDeserializer {
    private final Field instance;

    Singleton(JsonDeserializer<?> delegate, Field instance) {
      super(delegate);
      this.instance = instance;
    }

    @Override
    protected JsonDeserializer<?> newDelegatingInstance(JsonDeserializer<?> delegate) {
      return new Singleton(delegate, instance);
    }

    @Override
    public Object deserialize(JsonParser json, DeserializationContext context) throws IOException {
      super.deserialize(json, context);
      return ReflectionUtils.getField(instance, null);
    }
  }
}
