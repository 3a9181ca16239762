package dev.outrider.embedded;

import org.apache.commons.logging.LogFactory;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.config.YamlPropertiesFactoryBean;
import org.springframework.core.io.Resource;

/** Finds the name of the application's own table, for error messages. */
final class AdoptedTable {
  private AdoptedTable() {}

  /** Returns the table of the file's first source, or null if it has none or is unreadable. */
  static @Nullable String nameIn(Resource file) {
    try {
      var yaml = new YamlPropertiesFactoryBean();
      yaml.setResources(file);
      return yaml.getObject().getProperty("sources[0].table.name");
    } catch (RuntimeException | LinkageError e) { // an application can exclude SnakeYAML
      LogFactory.getLog(AdoptedTable.class).debug("Cannot parse " + file, e);
      return null;
    }
  }
}
