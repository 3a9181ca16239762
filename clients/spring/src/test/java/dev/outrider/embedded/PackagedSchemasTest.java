package dev.outrider.embedded;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import dev.outrider.TestDatabase;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.jar.JarEntry;
import java.util.jar.JarOutputStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class PackagedSchemasTest extends Applications {
  private static final List<String> ENTRIES = List.of("conf/", "", "conf/my schemas/", "", "conf/my schemas/OrderPlaced/", "",
      "conf/my schemas/OrderPlaced/1.json", "{\"type\":\"object\"}", "conf/outrider.yaml", """
          # 😀
          sources: [{name: main, schemas: {dir: my schemas}}]
          destinations: [{name: out, log: {}, validate: enforce}]
          """);

  @Test
  void copiesTheSchemasFromAJarWhileTheChildRuns() throws Exception {
    Path jar = directory.resolve("application.jar");
    try (var out = new JarOutputStream(Files.newOutputStream(jar))) {
      for (int i = 0; i < ENTRIES.size(); i += 2) {
        out.putNextEntry(new JarEntry(ENTRIES.get(i)));
        out.write(ENTRIES.get(i + 1).getBytes(UTF_8));
      }
    }
    try (var db = TestDatabase.empty(TestDatabase.Server.POSTGRES); var loader = new URLClassLoader(new URL[] {jar.toUri().toURL()})) {
      application(db.dataSource(), "outrider.embedded.file=classpath:conf/outrider.yaml").withClassLoader(loader).run(context -> {
        assertThat(context).hasNotFailed();
        assertThat(copies()).hasSize(1);
      });
      assertThat(copies()).isEmpty();
    }
  }

  private List<Path> copies() throws Exception {
    try (Stream<Path> files = Files.walk(directory)) {
      return files.filter(file -> file.endsWith("OrderPlaced/1.json")).toList();
    }
  }
}
