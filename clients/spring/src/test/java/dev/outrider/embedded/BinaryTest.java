package dev.outrider.embedded;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.nio.file.attribute.UserPrincipal;
import java.util.Collections;
import java.util.concurrent.Callable;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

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
  }

  @ParameterizedTest
  @ValueSource(strings = {"rwxrwx---", "rwxrwxrwx", "rwxr-x---", "rwx-----x"})
  void discardsADirectoryThatHasGainedPermissions(String permissions) throws Exception {
    var binary = new Binary(null, directory);
    Path file = binary.locate();
    Path unrelated = Files.createFile(Files.createDirectory(directory.resolve("data")).resolve("file"));
    Files.writeString(file, "replaced");
    Files.createFile(file.resolveSibling("outriderctl-shop"));
    Files.createFile(file.resolveSibling("outriderctl-shop.1-1.json"));
    Files.createSymbolicLink(file.resolveSibling("link"), unrelated.getParent());
    chmod(file.getParent(), permissions);

    assertThat(binary.locate()).isEqualTo(file).isExecutable().hasContent("binary");
    assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(file.getParent()))).isEqualTo("rwx------");
    assertThat(file.getParent().toFile().list()).containsExactlyInAnyOrder("lock", "outrider-0123456789abcdef");
    assertThat(directory).isDirectoryNotContaining("glob:**.old*");
    assertThat(unrelated).exists();
  }

  @Test
  void keepsAReplacementThatInheritsSetgid() throws Exception {
    var binary = new Binary(null, directory);
    Files.setAttribute(directory, "unix:mode", 02770);
    Files.setAttribute(binary.privateDirectory(), "unix:mode", 02770);

    Path file = binary.locate();
    assertThat(binary.privateDirectory()).isEqualTo(file.getParent());
    assertThat(file).exists();
  }

  @Test
  void startsIfTheOldDirectoryCannotBeDeleted() throws Exception {
    var binary = new Binary(null, directory);
    Path lock = binary.privateDirectory().resolve("lock");
    Files.createFile(Files.createDirectory(lock).resolve("file"));
    chmod(lock.getParent(), "rwxrwx---");

    assertThat(binary.locate()).hasContent("binary");
  }

  @Test
  void instancesThatStartTogetherKeepEachOthersFiles() throws Exception {
    var binary = new Binary(null, directory);
    ExecutorService instances = Executors.newFixedThreadPool(4);
    try {
      for (int round = 0; round < 20; round++) {
        chmod(binary.privateDirectory(), "rwxrwx---");
        var together = new CyclicBarrier(4);
        Callable<Path> start = () -> {
          together.await();
          return Files.createTempFile(binary.privateDirectory(), "outriderctl-", ".json");
        };
        for (Future<Path> file : instances.invokeAll(Collections.nCopies(4, start))) {
          assertThat(file.get()).exists();
        }
      }
    } finally {
      instances.shutdown();
    }
  }

  @Test
  void refusesALink() throws Exception {
    var binary = new Binary(null, directory);
    Path link = binary.privateDirectory();
    Path target = Files.move(link, directory.resolve("target"));
    Files.createSymbolicLink(link, target);

    assertThatThrownBy(binary::locate).hasMessageContainingAll(link + " is a link", "remove it", "outrider.embedded.directory").hasMessageNotContaining("noexec");
    assertThat(target).isEmptyDirectory();
  }

  @Test
  void refusesTheDirectoryOfAnotherUser() throws Exception {
    Path file = new Binary(null, directory).locate();
    chmod(file.getParent(), "rwxrwx---");
    UserPrincipal other = directory.getFileSystem().getUserPrincipalLookupService().lookupPrincipalByName("54321");

    assertThatThrownBy(new PrivateDirectory(file.getParent(), other)::prepare).hasMessageContainingAll("belongs to", "instead of 54321", "remove it");
    assertThat(file).exists();
  }

  @ParameterizedTest
  @CsvSource({"Mac OS X,aarch64,darwin-arm64", "Mac OS X,x86_64,darwin-amd64", "Linux,aarch64,linux-arm64", "Windows 11,amd64,windows-amd64"})
  void namesTheMissingArtifact(String os, String arch, String platform) {
    System.setProperty("os.name", os);
    System.setProperty("os.arch", arch);
    assertThatThrownBy(new Binary(null, directory)::locate).hasMessageContainingAll("io.github.outrider-dev:outrider-binary-" + platform, "repackage", "bootJar");
  }

  private static void chmod(Path path, String permissions) throws Exception {
    Files.setPosixFilePermissions(path, PosixFilePermissions.fromString(permissions));
  }
}
