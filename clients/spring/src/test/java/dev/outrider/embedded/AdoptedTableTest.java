package dev.outrider.embedded;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.outrider.Outbox;
import dev.outrider.Task;
import dev.outrider.TestDatabase;
import dev.outrider.TestDatabase.Server;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.core.io.ByteArrayResource;

class AdoptedTableTest extends Applications {
  @ParameterizedTest
  @EnumSource(names = {"POSTGRES", "MYSQL"})
  void publishNamesTheTableThatItDoesNotWrite(Server server) throws Exception {
    Path file = Files.writeString(directory.resolve("outrider.yaml"), """
        sources:
          - name: shop
            table: {name: order_outbox, aggregate_id: order_id, payload: payload, status: {failed: FAILED}}
        destinations: [{name: orders, log: {}, to: orders}]
        """);
    try (var db = TestDatabase.empty(server)) {
      db.jdbc().execute("create table order_outbox (id bigint primary key, order_id varchar(20) not null, payload text, status varchar(20) not null)");
      application(db.dataSource(), "outrider.embedded.file=" + file, "outrider.migrations.sets=rows,ops").run(context -> {
        Outbox outbox = context.getBean(Outbox.class);
        assertThatThrownBy(() -> db.transactions().execute(status -> outbox.publish("order", 1, "Placed", "{}")))
            .hasMessageContaining("reads order_outbox, and Outbox.publish does not write that table").hasMessageNotContaining("migrat");
        assertThatThrownBy(() -> enqueue(db, context, Task.of("Quick", "{}"))).hasMessageContaining("migrate up --set tasks");
      });
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"", "sources: [", "sources: [{name: main}, {name: other, table: {name: jobs}}]"})
  void otherFilesNameNoTable(String text) {
    assertThat(AdoptedTable.nameIn(new ByteArrayResource(text.getBytes(UTF_8)))).isNull();
  }
}
