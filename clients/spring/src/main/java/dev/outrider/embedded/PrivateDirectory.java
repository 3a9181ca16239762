package dev.outrider.embedded;

import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.DirectoryStream;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermission;
import java.nio.file.attribute.PosixFilePermissions;
import java.nio.file.attribute.UserPrincipal;
import java.util.Set;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;

/** The POSIX directory for the binary, the launchers and their address files. */
record PrivateDirectory(Path path, UserPrincipal user) {
  private static final Log LOG = LogFactory.getLog(PrivateDirectory.class);
  /** Java omits the setgid bit, which a directory can inherit and which grants no access. */
  private static final Set<PosixFilePermission> PRIVATE =
      PosixFilePermissions.fromString("rwx------");

  /** The directory cannot be made private. The message includes the remedy. */
  static final class RefusedException extends IOException {
    private static final long serialVersionUID = 1;

    RefusedException(String message) {
      super(message);
    }
  }

  /**
   * Creates the directory, or replaces it if its permissions have changed, as they do whenever
   * Kubernetes mounts a volume with an fsGroup. Restoring the permissions instead would make the
   * files of other users look trustworthy until they are deleted, and permanently after a crash.
   */
  void prepare() throws IOException {
    if (createAndCheck()) {
      return;
    }
    // The lock keeps a second instance from discarding the directory that the first has created.
    synchronized (PrivateDirectory.class) {
      try (FileChannel lock = FileChannel.open(path.resolveSibling(path.getFileName() + ".lock"),
          StandardOpenOption.CREATE, StandardOpenOption.WRITE, LinkOption.NOFOLLOW_LINKS)) {
        lock.lock();
        if (!createAndCheck()) {
          replace();
        }
      }
    }
  }

  /** Creates the directory if it is missing, and returns whether it is private. */
  private boolean createAndCheck() throws IOException {
    try {
      Files.createDirectory(path, PosixFilePermissions.asFileAttribute(PRIVATE));
    } catch (FileAlreadyExistsException expected) {
      // It is checked below.
    }
    PosixFileAttributes found;
    try {
      found = Files.readAttributes(path, PosixFileAttributes.class, LinkOption.NOFOLLOW_LINKS);
    } catch (NoSuchFileException e) {
      return false; // another instance is replacing it
    }
    if (!found.isDirectory() || !found.owner().equals(user)) {
      String problem = found.isDirectory()
          ? "belongs to " + found.owner().getName() + " instead of " + user.getName()
          : "is a link or a file instead of a directory";
      throw new RefusedException(path + " " + problem
          + "; remove it, or set outrider.embedded.directory to another directory");
    }
    return found.permissions().equals(PRIVATE);
  }

  private void replace() throws IOException {
    LOG.info("Replacing " + path + ", because its permissions are not rwx------");
    Path old = Files.createTempDirectory(
        path.toAbsolutePath().getParent(), path.getFileName() + ".old");
    try {
      Files.move(path, old, StandardCopyOption.ATOMIC_MOVE);
    } finally {
      delete(old);
    }
    if (!createAndCheck()) {
      throw new RefusedException(path + " cannot be made private; set outrider.embedded.directory"
          + " to a directory on a file system that supports permissions");
    }
  }

  /** Does not descend, because another user could exchange a subdirectory for a link meanwhile. */
  private static void delete(Path directory) {
    try (DirectoryStream<Path> entries = Files.newDirectoryStream(directory)) {
      entries.forEach(entry -> entry.toFile().delete()); // a failure is reported below
      Files.delete(directory);
    } catch (IOException e) {
      LOG.warn("Cannot delete " + directory + ", which is no longer used: " + e);
    }
  }
}
