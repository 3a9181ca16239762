package dev.outrider.json;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonTypeInfo;
import java.lang.reflect.Type;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JsonParser;
import tools.jackson.core.JsonToken;
import tools.jackson.databind.BeanDescription;
import tools.jackson.databind.DeserializationConfig;
import tools.jackson.databind.DeserializationContext;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ValueDeserializer;
import tools.jackson.databind.deser.ValueDeserializerModifier;
import tools.jackson.databind.deser.bean.BeanDeserializerBase;
import tools.jackson.databind.deser.std.DelegatingDeserializer;
import tools.jackson.databind.introspect.AnnotatedParameter;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.module.SimpleModule;
import tools.jackson.databind.util.NameTransformer;

/**
 * Compares a payload with its class in a separate pass of Jackson 3, and discards the value.
 *
 * <p>It observes the deserializers that Jackson builds for beans, so the mapper's own rules select
 * the names and the subclasses. A class with a custom deserializer or a delegating creator decides
 * for itself what its fields mean, and is not compared.
 */
@SuppressWarnings("serial")
final class Jackson3Fields extends ValueDeserializerModifier {
  private static final Class<?> RESULT = FieldDifference.class;

  /** Returns a copy of a mapper that makes the comparison. */
  static JsonMapper addTo(JsonMapper mapper) {
    return mapper.rebuild().addModule(new SimpleModule(Jackson3Fields.class.getName())
        .setDeserializerModifier(new Jackson3Fields())).build();
  }

  /** Implements {@link dev.outrider.PayloadCodec#findRenamedField} with such a mapper. */
  static @Nullable String findRenamed(JsonMapper observed, byte[] bytes, Type type) {
    var result = new FieldDifference();
    try {
      observed.readerFor(observed.constructType(type)).withAttribute(RESULT, result)
          .without(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES)
          .without(DeserializationFeature.FAIL_ON_NULL_FOR_PRIMITIVES)
          .readValue(bytes);
    } catch (RuntimeException expected) {
      // Decoding reports an invalid payload.
    }
    return result.describe();
  }

  @Override
  public ValueDeserializer<?> modifyDeserializer(
      DeserializationConfig config, BeanDescription.Supplier bean,
      ValueDeserializer<?> deserializer) {
    if (!(deserializer instanceof BeanDeserializerBase standard)
        || standard.getValueInstantiator().canCreateUsingDelegate()) {
      return deserializer;
    }
    return new Observer(standard, fields(config, bean.get(), standard));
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
    if (deserializer.hasAnySetter()) {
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

  private static final class Observer extends DelegatingDeserializer {
    private final BeanFields fields;

    Observer(ValueDeserializer<?> delegate, BeanFields fields) {
      super(delegate);
      this.fields = fields;
    }

    @Override
    protected ValueDeserializer<?> newDelegatingInstance(ValueDeserializer<?> delegate) {
      return new Observer(delegate, fields);
    }

    @Override
    public ValueDeserializer<Object> unwrappingDeserializer(
        DeserializationContext context, NameTransformer names) {
      return new Observer(
          _delegatee.unwrappingDeserializer(context, names), fields.unwrap(names::transform));
    }

    @Override
    public @Nullable Object deserialize(JsonParser json, DeserializationContext context) {
      // The parser is inside the object if Jackson has already read the name of a subclass.
      boolean isObject = json.hasToken(JsonToken.START_OBJECT)
          || json.hasToken(JsonToken.PROPERTY_NAME) || json.hasToken(JsonToken.END_OBJECT);
      if (!isObject || !(context.getAttribute(RESULT) instanceof FieldDifference result)) {
        return super.deserialize(json, context);
      }
      JsonNode object = json.hasToken(JsonToken.END_OBJECT)
          ? context.getNodeFactory().objectNode()
          : context.readTree(json);
      Object decoded;
      try (JsonParser copy = object.traverse(context)) {
        copy.nextToken();
        decoded = super.deserialize(copy, context);
      } catch (RuntimeException e) {
        decoded = null; // a constructor can refuse the zero of a missing field
      }
      boolean ignoreCase = _delegatee instanceof BeanDeserializerBase b && b.isCaseInsensitive();
      var keys = object.properties().stream().map(Map.Entry::getKey).toList();
      fields.compare(keys, ignoreCase, decoded, result);
      return decoded;
    }
  }
}
