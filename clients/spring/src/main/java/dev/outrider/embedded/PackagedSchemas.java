package dev.outrider.embedded;

import dev.outrider.internal.Json;
import java.io.IOException;
import java.io.InputStream;
import java.io.StringReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.apache.commons.logging.LogFactory;
import org.springframework.core.io.ClassPathResource;
import org.springframework.core.io.Resource;
import org.springframework.core.io.support.PathMatchingResourcePatternResolver;
import org.springframework.util.ClassUtils;
import org.springframework.util.FileSystemUtils;
import org.springframework.util.StringUtils;
import org.yaml.snakeyaml.Yaml;
import org.yaml.snakeyaml.error.YAMLException;
import org.yaml.snakeyaml.nodes.MappingNode;
import org.yaml.snakeyaml.nodes.Node;
import org.yaml.snakeyaml.nodes.NodeTuple;
import org.yaml.snakeyaml.nodes.ScalarNode;
import org.yaml.snakeyaml.nodes.SequenceNode;

/**
 * Gives the child the schemas that are beside a configuration file on the class path.
 *
 * <p>The child cannot read a jar, so it gets a temporary copy. Only the values of {@code
 * schemas.dir} change in the file's text. Its other paths name secrets or places to write, and stay
 * relative to the working directory.
 */
final class PackagedSchemas {
  private final Path parent;
  private final List<Path> copies = new ArrayList<>();

  /** Creates an instance that keeps its copies in private directories below the parent. */
  PackagedSchemas(Path parent) {
    this.parent = parent;
  }

  /** Replaces the copies of an earlier call, and returns the text with their paths. */
  synchronized String extract(ClassPathResource file, String text) throws IOException {
    delete();
    if (!ClassUtils.isPresent("org.yaml.snakeyaml.Yaml", getClass().getClassLoader())) {
      return text;
    }
    var changed = new StringBuilder(text);
    for (ScalarNode value : Parser.directoriesIn(text).reversed()) {
      String name = value.getValue();
      var directory = (ClassPathResource) file.createRelative(name.replaceFirst("/*$", "/"));
      if (!name.isEmpty() && !name.startsWith("/") && directory.exists()) {
        changed.replace(text.offsetByCodePoints(0, value.getStartMark().getIndex()),
            text.offsetByCodePoints(0, value.getEndMark().getIndex()),
            (value.getAnchor() == null ? "" : "&" + value.getAnchor() + " ")
                + Json.quoted(copy(directory).toAbsolutePath().toString()));
      }
    }
    return changed.toString();
  }

  private Path copy(ClassPathResource directory) throws IOException {
    if (directory.isFile()) {
      return directory.getFile().toPath();
    }
    Path copy = Files.createTempDirectory(parent, "outrider-schemas-");
    copies.add(copy);
    int prefix = directory.getURL().toString().length();
    for (Resource entry : new PathMatchingResourcePatternResolver(directory.getClassLoader())
        .getResources("classpath:" + directory.getPath() + "**")) {
      String name = entry.getURL().toString().substring(prefix);
      if (!name.isEmpty() && !name.endsWith("/")) {
        Path target = copy.resolve(StringUtils.uriDecode(name, StandardCharsets.UTF_8));
        Files.createDirectories(target.getParent());
        try (InputStream content = entry.getInputStream()) {
          Files.copy(content, target);
        }
      }
    }
    return copy;
  }

  synchronized void delete() {
    copies.forEach(copy -> FileSystemUtils.deleteRecursively(copy.toFile()));
    copies.clear();
  }

  /** Is a class of its own, because an application can exclude SnakeYAML. */
  private static final class Parser {
    static List<ScalarNode> directoriesIn(String text) {
      try {
        return members(new Yaml().compose(new StringReader(text)), "sources")
            .flatMap(node -> node instanceof SequenceNode list ? list.getValue().stream() : null)
            .flatMap(source -> members(source, "schemas"))
            .flatMap(schemas -> members(schemas, "dir"))
            .filter(ScalarNode.class::isInstance).map(ScalarNode.class::cast)
            .distinct().toList();
      } catch (YAMLException e) {
        LogFactory.getLog(PackagedSchemas.class).debug("The child reports the invalid file", e);
        return List.of();
      }
    }

    private static Stream<Node> members(Node node, String key) {
      return node instanceof MappingNode mapping
          ? mapping.getValue().stream()
              .filter(member -> member.getKeyNode() instanceof ScalarNode name
                  && name.getValue().equals(key))
              .map(NodeTuple::getValueNode)
          : Stream.empty();
    }
  }
}
