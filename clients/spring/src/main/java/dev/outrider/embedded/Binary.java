package dev.outrider.embedded;

import java.io.IOException;
import java.io.InputStream;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.UserPrincipal;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import org.springframework.core.io.ClassPathResource;

/**
 * The Outrider binary: the one that a property names, or else the packaged one for this platform.
 *
 * @param parent where the private directory is created
 */
public record Binary(@Nullable Path named, Path parent) {
  static final String DIRECTORY_REMEDY = "set outrider.embedded.directory to a directory that is"
      + " writable and not mounted noexec, or outrider.embedded.binary to an installed binary";

  /** Returns the name of this JVM's platform, such as linux-amd64. */
  static String platform() {
    String os = System.getProperty("os.name").toLowerCase(Locale.ROOT).split(" ")[0];
    String arch = System.getProperty("os.arch");
    return (os.equals("mac") ? "darwin" : os) + "-" + switch (arch) {
      case "x86_64" -> "amd64";
      case "aarch64" -> "arm64";
      default -> arch;
    };
  }

  /** Returns the binary. It extracts the packaged one unless that has been done. */
  Path locate() {
    if (named != null) {
      return named;
    }
    String resource = "dev/outrider/binary/" + platform() + "/outrider";
    var checksum = new ClassPathResource(resource + ".checksum", Binary.class.getClassLoader());
    if (!checksum.exists()) {
      throw new IllegalStateException("the class path has no Outrider binary for " + platform()
          + "; add io.github.outrider-dev:outrider-binary-" + platform() + ", or stop excluding"
          + " it from the dependencies or from the packaged jar (the excludes of Maven's"
          + " repackage or Gradle's bootJar); or set outrider.embedded.binary to an installed"
          + " binary");
    }
    try {
      String version = checksum.getContentAsString(StandardCharsets.US_ASCII).substring(0, 16);
      String suffix = platform().startsWith("windows") ? ".exe" : "";
      Path file = privateDirectory().resolve("outrider-" + version + suffix);
      extract(new ClassPathResource(resource, Binary.class.getClassLoader()), file);
      return file;
    } catch (PrivateDirectory.RefusedException e) {
      throw new IllegalStateException("cannot extract the Outrider binary: " + e.getMessage(), e);
    } catch (IOException e) {
      throw new IllegalStateException("cannot extract the Outrider binary to " + parent + ": " + e
          + "; " + DIRECTORY_REMEDY, e);
    }
  }

  /** The file appears complete or not at all. A crash leaves at most one partial file. */
  private static synchronized void extract(ClassPathResource from, Path file) throws IOException {
    Path partial = file.resolveSibling("partial");
    try (FileChannel lock = FileChannel.open(
        file.resolveSibling("lock"), StandardOpenOption.CREATE, StandardOpenOption.WRITE)) {
      lock.lock();
      if (Files.exists(file)) {
        return;
      }
      Files.deleteIfExists(partial);
      try (InputStream in = from.getInputStream();
          FileChannel out =
              FileChannel.open(partial, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE)) {
        in.transferTo(Channels.newOutputStream(out));
        out.force(false);
      }
      partial.toFile().setExecutable(true);
      Files.move(partial, file, StandardCopyOption.ATOMIC_MOVE);
    }
  }

  UserPrincipal user() throws IOException {
    Path probe = Files.createTempFile(Files.createDirectories(parent), "outrider", null);
    UserPrincipal user = Files.getOwner(probe); // user.name is unknown in some containers
    Files.delete(probe);
    return user;
  }

  /** Returns a directory in which no other user can have replaced the binary. */
  Path privateDirectory() throws IOException {
    UserPrincipal user = user();
    Path directory = parent.resolve("outrider-" + user.getName().replaceAll("\\W", "_"));
    if (!directory.getFileSystem().supportedFileAttributeViews().contains("posix")) {
      return Files.createDirectories(directory);
    }
    new PrivateDirectory(directory, user).prepare();
    return directory;
  }
}
