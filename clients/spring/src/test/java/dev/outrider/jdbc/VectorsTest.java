package dev.outrider.jdbc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatRuntimeException;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.outrider.Batch;
import dev.outrider.BatchException;
import dev.outrider.BatchStatus;
import dev.outrider.Event;
import dev.outrider.InvalidMessageException;
import dev.outrider.Limits;
import dev.outrider.Message;
import dev.outrider.Task;
import dev.outrider.TaskStatus;
import dev.outrider.internal.RowEncoder;
import dev.outrider.json.Jackson2Codec;
import java.io.File;
import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.OffsetDateTime;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.function.ThrowingConsumer;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.support.TransactionTemplate;

/** Runs the cases of clients/testdata that concern enqueueing. */
class VectorsTest {
  private static final ObjectMapper JSON = new ObjectMapper();
  private static final Jackson2Codec CODEC = new Jackson2Codec();
  private static final List<String> BATCH_COLUMNS = List.of("status", "task_id", "waiting", "pending", "running", "completed", "failed", "canceled");

  @TestFactory
  Stream<DynamicTest> statements() throws IOException {
    return cases("statements", "cases", test -> {
      List<Insert> inserts = inserts(test);
      assertThat(inserts).hasSize(1);
      assertStatement(test, inserts.get(0).sql(), inserts.get(0).arguments());
    });
  }

  private static void assertStatement(JsonNode test, String sql, Object[] arguments) throws IOException {
    assertThat(sql).isEqualTo(test.get("sql").asText().replaceAll("\\$\\d+", "?"));
    assertThat(arguments).hasSize(test.get("args").size());
    for (int i = 0; i < arguments.length; i++) {
      JsonNode expected = test.get("args").get(i);
      if (expected.has("json")) {
        assertThat(JSON.readTree((String) arguments[i])).isEqualTo(expected.get("json"));
      } else if (expected.has("time")) {
        assertThat((OffsetDateTime) arguments[i]).isEqualTo(expected.get("time").asText());
      } else {
        assertThat(arguments[i] instanceof UUID id ? id.toString() : arguments[i]).isEqualTo(value(expected));
      }
    }
  }

  @TestFactory
  Stream<DynamicTest> changes() throws IOException {
    return cases("statements", "changes", test -> {
      Iterator<JsonNode> statements = test.get("statements").iterator();
      var database = new Database(scripted(test.at("/config/dialect").asText(), statements), null);
      var encoder = new RowEncoder(CODEC, Limits.DEFAULT, false, () -> null, (task, body) -> {});
      Supplier<Boolean> call = () -> {
        if (test.get("call").asText().equals("stopById")) {
          String id = test.at("/task/id").asText(); // the type UUID excludes a malformed ID
          return id.length() == 36 && TaskChange.stopById(database, UUID.fromString(id));
        }
        var change = new TaskChange(database, PayloadColumn.BYTEA, encoder.keyedTask(task(test.get("task"))));
        return switch (test.get("call").asText()) {
          case "cancel" -> change.cancel();
          case "stop" -> change.stop();
          case "move" -> change.move();
          default -> change.replace();
        };
      };
      if (test.has("refused")) {
        assertThat(catchThrowableOfType(InvalidMessageException.class, call::get).getField()).isEqualTo(test.get("refused").asText());
      } else {
        assertThat(call.get()).isEqualTo(test.get("returns").asBoolean());
      }
      assertThat(statements).isExhausted();
    });
  }

  @TestFactory
  Stream<DynamicTest> lookups() throws IOException {
    return cases("statements", "lookups", test -> {
      Iterator<JsonNode> statements = test.get("statements").iterator();
      var database = new Database(scripted(test.at("/config/dialect").asText(), statements), test.at("/config/schema").textValue());
      var outbox = new JdbcOutbox(database, CODEC);
      JsonNode task = test.get("task");
      Supplier<Optional<TaskStatus>> call = () -> task.has("id")
          ? outbox.findTask(UUID.fromString(text(task, "id")))
          : outbox.findTaskByKey(text(task, "type"), text(task, "uniqueKey"));
      if (test.has("refused")) {
        assertThat(catchThrowableOfType(InvalidMessageException.class, call::get).getField()).isEqualTo(test.get("refused").asText());
      } else if (statements.hasNext()) {
        assertThat(call.get()).isEmpty();
      } else {
        assertThatRuntimeException().isThrownBy(call::get).withMessageContaining("UUID");
      }
      assertThat(statements).isExhausted();
    });
  }

  @TestFactory
  Stream<DynamicTest> batches() throws IOException {
    return cases("batches", "cases", test -> {
      Iterator<JsonNode> statements = test.get("statements").iterator();
      DataSource source = scripted(test.at("/config/dialect").asText(), statements);
      var outbox = new JdbcOutbox(new Database(source, null), CODEC);
      Supplier<Object> call = () -> new TransactionTemplate(new JdbcTransactionManager(source)).execute(status -> callBatch(outbox, test));
      if (test.has("refused")) {
        assertThat(catchThrowableOfType(InvalidMessageException.class, call::get).getField()).isEqualTo(test.get("refused").asText());
      } else if (test.has("error")) {
        assertThat(catchThrowableOfType(BatchException.class, call::get).getClass().getSimpleName()).isEqualToIgnoringCase(test.get("error").asText());
      } else {
        assertThat(call.get()).isEqualTo(JSON.treeToValue(test.get("returns"), Object.class));
      }
      assertThat(statements).isExhausted();
    });
  }

  private static Object callBatch(JdbcOutbox outbox, JsonNode test) {
    String name = text(test, "batch");
    Batch batch = test.has("then") ? Batch.named(name).then(task(test.get("then"))) : Batch.named(name);
    List<Task> members = list(test.path("members"), VectorsTest::task);
    return switch (test.get("call").asText()) {
      case "add" -> outbox.enqueueBatch(test.has("parent") ? batch.parent(text(test, "parent")) : batch, members);
      case "addTo" -> outbox.addToBatch(name, members);
      case "enqueue" -> outbox.enqueueAll(members);
      case "cancel" -> outbox.cancelBatch(name);
      default -> outbox.findBatch(name).map(VectorsTest::describe).orElse(null);
    };
  }

  private static Map<String, Object> describe(BatchStatus batch) {
    String state = batch.state().name();
    return Map.of("state", state.charAt(0) + state.substring(1).toLowerCase(Locale.ROOT), "thenId", batch.thenId().toString(), "total", batch.total(),
        "pending", batch.pending(), "running", batch.running(), "completed", batch.completed(), "failed", batch.failed(), "canceled", batch.canceled());
  }

  /** Returns a data source that expects the statements in order. One handler plays every JDBC role. */
  private static DataSource scripted(String dialect, Iterator<JsonNode> statements) {
    var handler = new InvocationHandler() {
      private final List<Object> arguments = new ArrayList<>();
      private String sql;
      private JsonNode result;
      private Iterator<JsonNode> rows;
      private JsonNode row;

      private JsonNode column(Object name) {
        return row.get(name instanceof Integer position ? position - 1 : BATCH_COLUMNS.indexOf(name));
      }

      @Override
      public Object invoke(Object self, Method method, Object[] args) throws IOException {
        switch (method.getName()) {
          case "prepareStatement" -> {
            sql = (String) args[0];
            arguments.clear();
          }
          case "setString", "setBytes", "setObject" -> arguments.add(args[1]);
          case "executeUpdate", "executeQuery" -> {
            JsonNode expected = statements.next();
            assertStatement(expected, sql, arguments.toArray());
            result = expected.path("result");
            rows = (result.isNumber() ? JSON.createArrayNode().add(JSON.createArrayNode().add(result)) : expected.path("rows")).iterator();
          }
          case "next" -> row = rows.hasNext() ? rows.next() : null;
          default -> { }
        }
        return switch (method.getName()) {
          case "getDatabaseProductName" -> dialect.equals("mysql") ? "MySQL" : "PostgreSQL";
          case "executeUpdate" -> result.asInt();
          case "getLong" -> column(args[0]).asLong();
          case "getInt" -> column(args[0]).asInt();
          case "getString" -> column(args[0]).textValue();
          case "getBytes" -> column(args[0]).asText().getBytes(StandardCharsets.UTF_8);
          case "next" -> row != null;
          case "hashCode" -> 0;
          case "equals" -> self == args[0];
          case "getAutoCommit", "isReadOnly", "isWrapperFor", "isClosed" -> false;
          default -> method.getReturnType().isInterface() ? proxy(method.getReturnType(), this) : null;
        };
      }
    };
    return proxy(DataSource.class, handler);
  }

  private static <T> T proxy(Class<T> type, InvocationHandler handler) {
    return type.cast(Proxy.newProxyInstance(VectorsTest.class.getClassLoader(), new Class<?>[] {type}, handler));
  }

  @TestFactory
  Stream<DynamicTest> splits() throws IOException {
    return cases("statements", "splits", test -> {
      var events = Collections.nCopies(test.get("count").asInt(), event(test.get("event")));
      assertThat(inserts(test.get("config"), events, null))
          .map(insert -> insert.sql().split("\\), \\(").length)
          .isEqualTo(list(test.get("rows"), JsonNode::asInt));
    });
  }

  @TestFactory
  Stream<DynamicTest> added() throws IOException {
    return cases("statements", "added", test -> {
      var tasks = Collections.nCopies(test.get("tasks").asInt(), Task.of("T", null).unique("k"));
      assertThat(inserts(test, null, tasks).get(0).added(test.get("rowsAffected").asInt()))
          .isEqualTo(test.get("added").asInt());
    });
  }

  @TestFactory
  Stream<DynamicTest> limits() throws IOException {
    return cases("limits", "cases", test -> {
      JsonNode refused = test.get("refused");
      var error = catchThrowableOfType(IllegalArgumentException.class, () -> inserts(test));
      if (refused.isNull()) {
        assertThat(error).isNull();
      } else if (error instanceof InvalidMessageException invalid) {
        assertThat(invalid.getField()).isEqualTo(refused.get("field").asText());
        assertThat(invalid.getIndex()).isEqualTo(refused.get("index").asInt());
      } else {
        assertThat(refused.get("field").asText()).isEqualTo("id");
        assertThat(error).hasMessageContaining("UUID");
      }
    });
  }

  @TestFactory
  Stream<DynamicTest> configs() throws IOException {
    return cases("limits", "configs", test -> {
      Runnable use = () -> inserts(test.get("config"), List.of(Event.of("a", 1, "T", "1")), null);
      if (test.get("refused").isNull()) {
        use.run();
      } else {
        String setting = test.get("refused").asText().replaceAll("[A-Z]", "-$0").toLowerCase(Locale.ROOT);
        assertThatRuntimeException().isThrownBy(use::run).withMessageContaining(setting);
      }
    });
  }

  @Test
  void defaults() throws IOException {
    assertThat(JSON.treeToValue(read("limits").get("defaults"), Limits.class)).isEqualTo(Limits.DEFAULT);
  }

  private static List<Insert> inserts(JsonNode test) {
    return test.has("events")
        ? inserts(test.get("config"), list(test.get("events"), VectorsTest::event), null)
        : inserts(test.get("config"), null, list(test.get("tasks"), VectorsTest::task));
  }

  private static List<Insert> inserts(JsonNode config, List<Event> events, List<Task> tasks) {
    Limits base = Limits.DEFAULT;
    var limits = new Limits(config.path("maxPayload").asLong(base.maxPayload()),
        config.path("maxKey").asInt(base.maxKey()), config.path("maxType").asInt(base.maxType()),
        config.path("maxHeaders").asInt(base.maxHeaders()), config.path("maxHeaderBytes").asLong(base.maxHeaderBytes()));
    var dialect = Dialect.valueOf(config.get("dialect").asText().toUpperCase(Locale.ROOT));
    var column = PayloadColumn.valueOf(config.path("payload").asText("bytea").toUpperCase(Locale.ROOT));
    new JdbcOutbox.Options(limits, column, true).requireSupport(dialect);
    var encoder = new RowEncoder(CODEC, limits, column == PayloadColumn.JSON, () -> null, (task, body) -> {});
    String table = (events == null ? Table.TASKS : Table.EVENTS).name(dialect, config.path("schema").textValue());
    return Insert.of(dialect, column, table, events == null ? UniqueTasks.sort(encoder.tasks(tasks)) : encoder.events(events));
  }

  private static Event event(JsonNode node) {
    Event event = Event.of(text(node, "aggregateType"), text(node, "aggregateId"), text(node, "type"), value(node.path("payload")));
    event = node.has("key") ? event.key(text(node, "key")) : event;
    return options(node.path("unordered").asBoolean() ? event.unordered() : event, node);
  }

  private static Task task(JsonNode node) {
    Task task = Task.of(text(node, "type"), value(node.path("payload")));
    task = node.has("uniqueKey") ? task.unique(text(node, "uniqueKey")) : task;
    task = node.has("group") ? task.group(text(node, "group")) : task;
    task = node.has("memberKey") ? task.memberKey(text(node, "memberKey")) : task;
    task = task.priority(node.path("priority").asInt());
    return options(node.path("once").asBoolean() ? task.once() : task, node);
  }

  private static <T extends Message<T>> T options(T message, JsonNode node) {
    for (var header : node.path("headers").properties()) {
      message = message.header(header.getKey(), (String) value(header.getValue()));
    }
    message = node.has("id") ? message.id(UUID.fromString(text(node, "id"))) : message;
    message = node.has("schemaVersion") ? message.schemaVersion(text(node, "schemaVersion")) : message;
    message = node.has("contentType") ? message.contentType(text(node, "contentType")) : message;
    message = node.has("traceparent") ? message.traceparent(text(node, "traceparent")) : message;
    message = message.delay(Duration.of(node.path("delayMicros").asLong(), ChronoUnit.MICROS));
    return node.has("availableAt") ? message.availableAt(OffsetDateTime.parse(text(node, "availableAt")).toInstant()) : message;
  }

  private static String text(JsonNode node, String name) {
    return (String) value(node.get(name));
  }

  private static Object value(JsonNode node) {
    if (node.has("repeat")) {
      return node.get("repeat").asText().repeat(node.get("count").asInt());
    } else if (node.has("base64")) {
      return Base64.getDecoder().decode(node.get("base64").asText());
    } else if (node.has("invalidUnicode")) {
      return "\ud800";
    } else if (node.isNumber()) {
      return node.asLong();
    }
    return node.isBoolean() ? (Object) node.asBoolean() : node.textValue();
  }

  private static <T> List<T> list(JsonNode array, Function<JsonNode, T> convert) {
    var list = new ArrayList<T>();
    array.forEach(node -> list.add(convert.apply(node)));
    return list;
  }

  private static JsonNode read(String file) throws IOException {
    return JSON.readTree(new File("../testdata/" + file + ".json"));
  }

  private static Stream<DynamicTest> cases(String file, String name, ThrowingConsumer<JsonNode> check) throws IOException {
    return DynamicTest.stream(read(file).required(name).iterator(), test -> test.path("name").asText(name), check);
  }
}
