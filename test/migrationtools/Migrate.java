import java.nio.file.Path;
import java.sql.DriverManager;
import liquibase.Liquibase;
import liquibase.database.jvm.JdbcConnection;
import liquibase.resource.DirectoryResourceAccessor;
import org.flywaydb.core.Flyway;

/** Runs a tool with its default settings. Arguments: flyway, flyway-clean or liquibase, and a URL. */
public final class Migrate {
  private Migrate() {}

  public static void main(String[] args) throws Exception {
    if (args[0].equals("flyway-clean")) {
      Flyway.configure().dataSource(args[1], null, null).cleanDisabled(false).load().clean();
      return;
    }
    if (args[0].equals("flyway")) {
      Flyway.configure().dataSource(args[1], null, null).locations("filesystem:migrations").load().migrate();
      return;
    }
    var connection = new JdbcConnection(DriverManager.getConnection(args[1]));
    try (var liquibase = new Liquibase("changelog.yaml", new DirectoryResourceAccessor(Path.of(".")), connection)) {
      liquibase.update("");
    }
  }
}
