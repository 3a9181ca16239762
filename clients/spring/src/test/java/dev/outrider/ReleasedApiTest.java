package dev.outrider;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.reflect.Constructor;
import java.lang.reflect.Field;
import java.lang.reflect.Member;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.json.JsonMapper;

/** Compares the public classes and the properties with those of each release. See clients/README.md. */
class ReleasedApiTest {
  private static final Path CLASSES = Path.of("target/classes");
  private static final Path RELEASES = Path.of("api");
  private static final int VISIBLE = Modifier.PUBLIC | Modifier.PROTECTED;

  private final Set<String> current = new TreeSet<>();

  @Test
  void releasedApiIsKept() throws Exception {
    describeClasses();
    describeProperties();
    String commit = System.getenv("OUTRIDER_RECORD_API");
    if (commit != null) {
      Files.write(RELEASES.resolve(commit + ".txt"), current);
    }
    var released = new TreeSet<String>();
    try (var files = Files.list(RELEASES)) {
      for (Path file : files.toList()) {
        released.addAll(Files.readAllLines(file));
      }
    }
    assertThat(released).contains("public abstract interface dev.outrider.Outbox");
    released.removeAll(current);
    assertThat(released).as("removed or changed since a release").isEmpty();
  }

  private void describeProperties() {
    var metadata = new JsonMapper().readTree(CLASSES.resolve("META-INF/spring-configuration-metadata.json"));
    for (var property : metadata.get("properties")) {
      current.add("property %s of type %s defaults to %s".formatted(
          property.get("name"), property.get("type"), property.get("defaultValue")));
    }
  }

  private void describeClasses() throws Exception {
    try (var files = Files.walk(CLASSES)) {
      for (Path file : files.toList()) {
        String name = CLASSES.relativize(file).toString().replace('/', '.');
        if (name.endsWith(".class") && !name.contains(".internal.")) {
          describe(Class.forName(name.replaceFirst("\\.class$", ""), false, getClass().getClassLoader()));
        }
      }
    }
  }

  private void describe(Class<?> type) {
    if ((type.getModifiers() & VISIBLE) == 0) {
      return;
    }
    // Only newer JDKs print "sealed".
    current.add(type.toGenericString().replaceFirst("(non-)?sealed ", ""));
    Stream.concat(Stream.of(type.getGenericSuperclass()), Stream.of(type.getGenericInterfaces()))
        .filter(Objects::nonNull).filter(parent -> parent != Object.class)
        .forEach(parent -> current.add(type.getName() + " extends " + parent.getTypeName()));
    visible(type.getDeclaredConstructors()).map(Constructor::toGenericString).forEach(current::add);
    visible(type.getDeclaredFields()).map(Field::toGenericString).forEach(current::add);
    visible(type.getDeclaredMethods()).map(Method::toGenericString)
        .forEach(method -> current.add(method.replace("synchronized ", "")));
    if (Modifier.isAbstract(type.getModifiers()) && !type.isSealed()) {
      // A new abstract method breaks the implementations in applications.
      current.add(type.getName() + " requires " + visible(type.getMethods())
          .filter(method -> Modifier.isAbstract(method.getModifiers()) && method.getDefaultValue() == null)
          .map(Method::getName).sorted().toList());
    }
  }

  private static <T extends Member> Stream<T> visible(T[] members) {
    return Stream.of(members).filter(member -> (member.getModifiers() & VISIBLE) != 0 && !member.isSynthetic());
  }
}
