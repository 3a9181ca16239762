package dev.outrider.json;

import com.fasterxml.jackson.annotation.JsonAnySetter;
import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonTypeInfo;
import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonToken;
import com.fasterxml.jackson.databind.BeanDescription;
import com.fasterxml.jackson.databind.DeserializationConfig;
import com.fasterxml.jackson.databind.DeserializationContext;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonDeserializer;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.deser.BeanDeserializerBase;
import com.fasterxml.jackson.databind.deser.BeanDeserializerModifier;
import com.fasterxml.jackson.databind.deser.std.DelegatingDeserializer;
import com.fasterxml.jackson.databind.introspect.AnnotatedConstructor;
import com.fasterxml.jackson.databind.introspect.AnnotatedParameter;
import com.fasterxml.jackson.databind.module.SimpleModule;
import com.fasterxml.jackson.databind.util.NameTransformer;
import java.io.IOException;
import java.lang.reflect.Type;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.apache.commons.logging.LogFactory;
import org.jspecify.annotations.Nullable;

/**
 * Compares a payload with its class in a separate pass of Jackson 2, and discards the value.
 *
 * <p>It observes the deserializers that Jackson builds for beans, so the mapper's own rules select
 * the names and the subclasses. A class with a custom deserializer or a delegating creator decides
 * for itself what its fields mean, and is not compared.
 */
@SuppressWarnings("serial")
final class Jackson2Fields extends BeanDeserializerModifier {
  private static final Class<?> RESULT = FieldDifference.class;

  /** Returns a copy of a mapper that makes the comparison. */
  static ObjectMapper addTo(ObjectMapper mapper) {
    try {
      return mapper.copy().registerModule(new SimpleModule(Jackson2Fields.class.getName())
          .setDeserializerModifier(new Jackson2Fields()));
    } catch (IllegalStateException e) {
      LogFactory.getLog(Jackson2Fields.class).warn("A renamed field of a task's payload can arrive"
          + " as zero, because the mapper cannot be copied. " + e.getMessage());
      return mapper;
    }
  }

  /** Implements {@link dev.outrider.PayloadCodec#findRenamedField} with such a mapper. */
  static @Nullable String findRenamed(ObjectMapper observed, byte[] bytes, Type type) {
    var result = new FieldDifference();
    try {
      observed.readerFor(observed.constructType(type)).withAttribute(RESULT, result)
          .without(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES)
          .without(DeserializationFeature.FAIL_ON_NULL_FOR_PRIMITIVES)
          .readValue(bytes);
    } catch (IOException | RuntimeException expected) {
      // Decoding reports an invalid payload.
    }
    return result.describe();
  }

  @Override
  public JsonDeserializer<?> modifyDeserializer(
      DeserializationConfig config, BeanDescription bean, JsonDeserializer<?> deserializer) {
    if (!(deserializer instanceof BeanDeserializerBase standard)
        || standard.getValueInstantiator().canCreateUsingDelegate()) {
      return deserializer;
    }
    return new Observer(standard, fields(config, bean, standard));
  }

  private static BeanFields fields(
      DeserializationConfig config, BeanDescription bean, BeanDeserializerBase deserializer) {
    Class<?> type = bean.getBeanClass();
    var fields = new BeanFields(type);
    fields.know(bean.getIgnoredPropertyNames());
    fields.know(bean.getClassAnnotations().get(JsonTypeInfo.class));
    var ignored = config.getDefaultPropertyIgnorals(bean.getBeanClass(), bean.getClassInfo());
    if (ignored != null) {
      fields.know(ignored.getIgnored());
    }
    if (bean.getObjectIdInfo() != null) {
      fields.know(List.of(bean.getObjectIdInfo().getPropertyName().getSimpleName()));
    }
    if (bean.findAnySetterAccessor() != null
        || bean.getConstructors().stream().anyMatch(Jackson2Fields::hasAnySetter)) {
      fields.acceptAny();
    }
    var inclusion = bean.findPropertyInclusion(config.getDefaultPropertyInclusion(type));
    for (var declared : bean.findProperties()) {
      var names = new ArrayList<>(List.of(declared.getName()));
      var property = deserializer.findProperty(declared.getFullName());
      if (property != null && property.getMember() != null) {
        var member = property.getMember();
        property.findAliases(config).forEach(alias -> names.add(alias.getSimpleName()));
        fields.know(member.getAnnotation(JsonTypeInfo.class));
        var included = JsonInclude.Value.merge(
            inclusion, JsonInclude.Value.from(member.getAnnotation(JsonInclude.class)));
        if (property.getType().isPrimitive()
            && included.getValueInclusion() != JsonInclude.Include.NON_DEFAULT) {
          int parameter = member instanceof AnnotatedParameter p ? p.getIndex() : -1;
          fields.require(names, declared.getInternalName(), member.getMember(), parameter);
        }
      }
      fields.know(names);
    }
    return fields;
  }

  private static boolean hasAnySetter(AnnotatedConstructor constructor) {
    return IntStream.range(0, constructor.getParameterCount())
        .anyMatch(i -> constructor.getParameter(i).hasAnnotation(JsonAnySetter.class));
  }

  private static final class Observer extends DelegatingDeserializer {
    private final BeanFields fields;

    Observer(JsonDeserializer<?> delegate, BeanFields fields) {
      super(delegate);
      this.fields = fields;
    }

    @Override
    protected JsonDeserializer<?> newDelegatingInstance(JsonDeserializer<?> delegate) {
      return new Observer(delegate, fields);
    }

    @Override
    public JsonDeserializer<Object> unwrappingDeserializer(NameTransformer names) {
      return new Observer(
          _delegatee.unwrappingDeserializer(names), fields.unwrap(names::transform));
    }

    @Override
    public @Nullable Object deserialize(JsonParser json, DeserializationContext context)
        throws IOException {
      // The parser is inside the object if Jackson has already read the name of a subclass.
      boolean isObject = json.hasToken(JsonToken.START_OBJECT)
          || json.hasToken(JsonToken.FIELD_NAME) || json.hasToken(JsonToken.END_OBJECT);
      if (!isObject || !(context.getAttribute(RESULT) instanceof FieldDifference result)) {
        return super.deserialize(json, context);
      }
      JsonNode object = json.hasToken(JsonToken.END_OBJECT)
          ? context.getNodeFactory().objectNode()
          : context.readTree(json);
      Object decoded;
      try (JsonParser copy = object.traverse(json.getCodec())) {
        copy.nextToken();
        decoded = super.deserialize(copy, context);
      } catch (IOException | RuntimeException e) {
        decoded = null; // a constructor can refuse the zero of a missing field
      }
      boolean ignoreCase = _delegatee instanceof BeanDeserializerBase b && b.isCaseInsensitive();
      var keys = object.properties().stream().map(Map.Entry::getKey).toList();
      fields.compare(keys, ignoreCase, decoded, result);
      return decoded;
    }
  }
}
