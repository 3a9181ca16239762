package dev.outrider.embedded;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The test resources have a binary for Linux on the imaginary architecture test. */
class BinaryTest {
  private final String architecture = System.getProperty("os.arch");
  private final String system = System.getProperty("os.name");
  @TempDir Path directory;

  @BeforeEach
  void selectPlatform() {
    System.setProperty("os.name", "Linux");
    System.setProperty("os.arch", "test");
  }

  @AfterEach
  void restorePlatform() {
    System.setProperty("os.name", system);
    System.setProperty("os.arch", architecture);
  }

  @Test
  void extractsOnceIntoAPrivateDirectory() throws Exception {
    var binary = new Binary(null, directory);
    Path file = binary.locate();
    Files.delete(file);
    Files.writeString(file.resolveSibling("partial"), "left by a crash");

    assertThat(Stream.generate(binary::locate).limit(4).parallel().distinct()).containsExactly(file);
    assertThat(file).isExecutable().hasContent("binary");
    assertThat(file.getParent().toFile().list()).containsExactlyInAnyOrder("lock", "outrider-0123456789abcdef");

    Files.setPosixFilePermissions(file.getParent(), PosixFilePermissions.fromString("rwxrwxrwx"));
    assertThatThrownBy(binary::locate).hasMessageContaining("is not private").hasMessageContaining("outrider.embedded.directory");
  }

  @Test
  void choosesThePlatformAtRunTime() {
    System.setProperty("os.name", "Mac OS X");
    System.setProperty("os.arch", "aarch64");
    assertThatThrownBy(new Binary(null, directory)::locate).hasMessageContaining("outrider-binary-darwin-arm64");
  }
}
