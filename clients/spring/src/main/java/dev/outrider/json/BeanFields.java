package dev.outrider.json;

import com.fasterxml.jackson.annotation.JsonTypeInfo;
import java.lang.reflect.Array;
import java.lang.reflect.Executable;
import java.lang.reflect.Field;
import java.lang.reflect.Member;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import org.springframework.core.KotlinDetector;
import org.springframework.core.MethodParameter;
import org.springframework.util.ReflectionUtils;

/** The JSON names that Jackson 2 or 3 reads into one class, and the primitives among them. */
final class BeanFields {
  private record Primitive(List<String> names, String javaName) {}

  private final Class<?> type;
  private final Set<String> known = new HashSet<>();
  private final List<Primitive> primitives = new ArrayList<>();
  private boolean acceptsAny;
  private boolean unwrapped;

  BeanFields(Class<?> type) {
    this.type = type;
  }

  /** Adds names that the class reads, writes or deliberately ignores. */
  void know(Collection<String> names) {
    known.addAll(names);
  }

  /** Adds the property that selects a subclass. */
  void know(@Nullable JsonTypeInfo info) {
    if (info != null) {
      String name = info.property().isEmpty() ? info.use().getDefaultPropertyName() : null;
      known.add(name == null ? info.property() : name);
    }
  }

  /** Records that the class has a setter for all other names. */
  void acceptAny() {
    acceptsAny = true;
  }

  /**
   * Adds a primitive property, unless Kotlin gives it a default.
   *
   * @param names the JSON name, and then its aliases
   * @param parameter the position among the creator's parameters, or -1 for a field or setter
   */
  void require(List<String> names, String javaName, Member member, int parameter) {
    boolean hasDefault = KotlinDetector.isKotlinType(member.getDeclaringClass())
        && (parameter < 0
            || MethodParameter.forExecutable((Executable) member, parameter).isOptional());
    if (!hasDefault) {
      primitives.add(new Primitive(names, javaName));
    }
  }

  /** Returns the fields as they appear in the object of a class that unwraps this one. */
  BeanFields unwrap(UnaryOperator<String> rename) {
    var result = new BeanFields(type);
    result.unwrapped = true;
    result.acceptsAny = acceptsAny;
    result.know(known.stream().map(rename).toList());
    for (Primitive each : primitives) {
      result.primitives.add(new Primitive(each.names.stream().map(rename).toList(), each.javaName));
    }
    return result;
  }

  /**
   * Records how a JSON object differs from the class.
   *
   * @param decoded the instance, which shows the defaults, or null if it could not be created
   */
  void compare(
      List<String> keys, boolean ignoreCase, @Nullable Object decoded, FieldDifference result) {
    for (String key : keys) {
      boolean isKnown = acceptsAny || contains(known, key, ignoreCase);
      if (unwrapped && isKnown) {
        result.addUnwrapped(key);
      } else if (!unwrapped && !isKnown) {
        result.addUnknown(key);
      }
    }
    for (Primitive each : primitives) {
      if (each.names.stream().noneMatch(name -> contains(keys, name, ignoreCase))
          && !hasValue(decoded, each.javaName)) {
        result.addMissing(type.getSimpleName() + "." + each.names.get(0));
      }
    }
  }

  private static boolean contains(Collection<String> names, String name, boolean ignoreCase) {
    return names.contains(name) || ignoreCase && names.stream().anyMatch(name::equalsIgnoreCase);
  }

  /** Reports whether an initializer, a constructor or another setter has set a field. */
  private static boolean hasValue(@Nullable Object decoded, String name) {
    Field field = decoded == null ? null : ReflectionUtils.findField(decoded.getClass(), name);
    if (field == null || !field.trySetAccessible()) {
      return false;
    }
    Object value = ReflectionUtils.getField(field, decoded);
    return value != null && !value.equals(Array.get(Array.newInstance(field.getType(), 1), 0));
  }
}
