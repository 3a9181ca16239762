package dev.outrider.embedded;

import dev.outrider.autoconfigure.OutriderEmbeddedProperties;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.AclEntry;
import java.nio.file.attribute.AclEntryFlag;
import java.nio.file.attribute.AclEntryPermission;
import java.nio.file.attribute.AclEntryType;
import java.nio.file.attribute.AclFileAttributeView;
import java.nio.file.attribute.UserPrincipal;
import java.util.List;
import java.util.Map;
import org.apache.commons.logging.LogFactory;
import org.springframework.core.env.Environment;

/** Tells the child where to install the launcher, through which an operator runs commands. */
final class Launcher {
  private Launcher() {}

  /** Adds the setting. An application with a named binary also starts without a directory. */
  static void addTo(
      Map<String, Object> settings, OutriderEmbeddedProperties embedded, Environment environment) {
    if (!embedded.isLauncher() || !"run".equals(settings.get("mode"))) {
      return;
    }
    try {
      var binary = new Binary(null, Path.of(embedded.getDirectory()));
      Path directory = binary.privateDirectory();
      if (!directory.getFileSystem().supportedFileAttributeViews().contains("posix")) {
        restrict(directory, binary.user());
      }
      settings.put("launcher", Map.of("directory", directory.toString(),
          "name", environment.getProperty("spring.application.name", "application")));
    } catch (PrivateDirectory.RefusedException e) {
      LogFactory.getLog(Launcher.class).warn("Cannot install the launcher; delivery is not"
          + " affected: " + e.getMessage());
    } catch (IOException e) {
      LogFactory.getLog(Launcher.class).warn("Cannot install the launcher; delivery is not"
          + " affected: " + e + "; set outrider.embedded.directory to a writable directory, or"
          + " outrider.embedded.launcher=false");
    }
  }

  /** On Windows, a new file gets the permissions of its directory. */
  private static void restrict(Path directory, UserPrincipal user) throws IOException {
    var view = Files.getFileAttributeView(directory, AclFileAttributeView.class);
    if (view == null || !view.getOwner().equals(user)) {
      throw new IOException(directory + " is not private to " + user.getName());
    }
    view.setAcl(List.of(AclEntry.newBuilder().setType(AclEntryType.ALLOW).setPrincipal(user)
        .setPermissions(AclEntryPermission.values())
        .setFlags(AclEntryFlag.FILE_INHERIT, AclEntryFlag.DIRECTORY_INHERIT).build()));
  }
}
