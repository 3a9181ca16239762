package dev.outrider.migration;

import static org.assertj.core.api.Assertions.assertThat;

import dev.outrider.jdbc.Dialect;
import dev.outrider.jdbc.PayloadColumn;
import org.junit.jupiter.api.Test;

class ScriptTest {
  @Test
  void statementsDoNotDependOnLineEndings() {
    Script script = Script.of(Dialect.MYSQL, PayloadColumn.JSON, MigrationSet.TASKS).get(0);
    var converted = new Script(script.set(), script.version(), script.name(), script.sql().replace("\n", "\r\n"));
    assertThat(converted.statements(Dialect.MYSQL)).hasSizeGreaterThan(1).isEqualTo(script.statements(Dialect.MYSQL));
  }
}
