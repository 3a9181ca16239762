package dev.outrider.inbox;

import static org.assertj.core.api.Assertions.assertThat;
import static org.mockito.Mockito.mock;

import com.rabbitmq.stream.Environment;
import dev.outrider.TestDatabase;
import dev.outrider.TestDatabase.Server;
import dev.outrider.autoconfigure.OutriderAutoConfiguration;
import dev.outrider.autoconfigure.OutriderEmbeddedAutoConfiguration;
import dev.outrider.autoconfigure.OutriderInboxAutoConfiguration;
import dev.outrider.autoconfigure.OutriderMigrationAutoConfiguration;
import dev.outrider.autoconfigure.OutriderTaskAutoConfiguration;
import dev.outrider.task.OnTaskFailed;
import dev.outrider.task.TaskHandler;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.amqp.rabbit.annotation.Queue;
import org.springframework.amqp.rabbit.annotation.RabbitHandler;
import org.springframework.amqp.rabbit.annotation.RabbitListener;
import org.springframework.boot.LazyInitializationBeanFactoryPostProcessor;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.context.annotation.ImportCandidates;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.boot.test.system.CapturedOutput;
import org.springframework.boot.test.system.OutputCaptureExtension;
import org.springframework.context.annotation.Lazy;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.jdbc.datasource.lookup.IsolationLevelDataSourceRouter;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.kafka.annotation.KafkaHandler;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.annotation.TopicPartition;
import org.springframework.kafka.listener.adapter.RecordFilterStrategy;
import org.springframework.util.ClassUtils;

@ExtendWith(OutputCaptureExtension.class)
class ListenerCheckTest {
  private static final String NOT_FOUND = "of the set inbox, which was not found: create the table: outrider migrate up --set inbox";
  private static final String[] STOPPED = {"spring.kafka.listener.auto-startup=false", "spring.rabbitmq.listener.simple.auto-startup=false"};

  @TempDir Path directory;

  static class OnKafka {
    @KafkaListener(topicPattern = "${name}", groupId = "${name}")
    @Idempotent("shop")
    void bill(String message) {}
  }

  static class ByName {
    @KafkaListener(topics = {"refunds", "orders"}, groupId = "${name}")
    @Idempotent("shop")
    void bill(String message) {}
  }

  static class ByPartition {
    @KafkaListener(topicPartitions = @TopicPartition(topic = "orders", partitions = "0"), groupId = "${name}")
    @Idempotent("shop")
    void bill(String message) {}
  }

  @Lazy(false)
  static class OnRabbit {
    @RabbitListener(queuesToDeclare = @Queue)
    @Idempotent("shop")
    void bill(String message) {}
  }

  @KafkaListener(topics = "orders", groupId = "mail")
  static class KafkaClass {
    @KafkaHandler
    @Idempotent("shop")
    void send(String message) {}

    @KafkaHandler
    @Idempotent("shop")
    void sendNumber(Integer message) {}
  }

  @RabbitListener(queues = "mail")
  static class RabbitClass {
    @RabbitHandler
    @Idempotent("shop")
    void send(String message) {}
  }

  static class OnTask {
    @TaskHandler("Charge")
    @Idempotent("shop")
    void charge() {}
  }

  static class OnFailure {
    @TaskHandler("Charge")
    void charge() {}

    @OnTaskFailed("Charge")
    @Idempotent("shop")
    void failed() {}
  }

  static class SharedOrders {
    @RabbitListener(queues = "orders")
    @Idempotent(value = "shop", sharedByQueues = true)
    void bill(String message) {}
  }

  static class SharedRefunds {
    @RabbitListener(queues = "refunds")
    @Idempotent(value = "shop", sharedByQueues = true)
    void refund(String message) {}
  }

  static class Harmless {
    @KafkaListener(topics = "orders", groupId = "stock")
    @KafkaListener(topics = "orders-retry", groupId = "stock-retry")
    @Idempotent("stock")
    void reserve(String message) {}

    @RabbitListener(queuesToDeclare = @Queue, ackMode = "MANUAL", autoStartup = "true")
    void withoutInbox(String message) {}
  }

  /** Finds Spring Boot's configurations by name, because their packages depend on its version. */
  static ApplicationContextRunner application(DataSource dataSource, Class<?>... listeners) {
    Stream<Class<?>> boot = ImportCandidates.load(AutoConfiguration.class, null).getCandidates().stream()
        .filter(name -> name.matches(".*\\.(Kafka|Rabbit|Flyway|(Sql|DataSource)Initialization)AutoConfiguration"))
        .map(name -> ClassUtils.resolveClassName(name, null));
    return new ApplicationContextRunner()
        .withConfiguration(AutoConfigurations.of(boot.toArray(Class<?>[]::new)))
        .withConfiguration(AutoConfigurations.of(OutriderAutoConfiguration.class, OutriderInboxAutoConfiguration.class,
            OutriderMigrationAutoConfiguration.class, OutriderTaskAutoConfiguration.class, OutriderEmbeddedAutoConfiguration.class))
        .withBean(DataSource.class, () -> dataSource, definition -> definition.setDestroyMethodName(""))
        .withBean(JdbcTransactionManager.class, () -> new JdbcTransactionManager(dataSource))
        // Replaces Spring Boot's unused stream client, which takes a second to close.
        .withBean("rabbitStreamEnvironment", Environment.class, () -> mock(Environment.class))
        .withUserConfiguration(listeners)
        .withPropertyValues("name=spring-" + UUID.randomUUID(), "spring.flyway.enabled=false",
            "spring.kafka.bootstrap-servers=" + TestDatabase.environment("OUTRIDER_TEST_KAFKA"),
            "spring.rabbitmq.addresses=" + TestDatabase.environment("OUTRIDER_TEST_RABBITMQ").replaceFirst("/$", ""));
  }

  private static ApplicationContextRunner stopped(Class<?>... listeners) {
    return application(TestDatabase.shared(Server.POSTGRES).dataSource(), listeners).withPropertyValues(STOPPED);
  }

  private static void assertStarts(ApplicationContextRunner application) {
    application.run(context -> assertThat(context).hasNotFailed());
  }

  private static void assertRefused(ApplicationContextRunner application) {
    application.run(context -> assertThat(context).getFailure().rootCause().hasMessageContaining(NOT_FOUND));
  }

  @ParameterizedTest
  @ValueSource(classes = {OnKafka.class, OnRabbit.class, OnTask.class, OnFailure.class})
  void aMissingTableStopsTheStart(Class<?> listener) {
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      var application = application(db.dataSource(), listener).withPropertyValues("outrider.migrations.enabled=true");
      assertRefused(application.withPropertyValues("outrider.migrations.sets=rows"));
      assertStarts(application.withPropertyValues("outrider.migrations.sets=rows,inbox"));
    }
  }

  @Test
  void aListenerThatStartsLaterNeedsTheTableToo() {
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      assertRefused(application(db.dataSource(), OnRabbit.class).withPropertyValues(STOPPED));
    }
  }

  @Test
  void aRoutingDataSourceGetsAWarning(CapturedOutput output) {
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      var router = new IsolationLevelDataSourceRouter();
      router.setTargetDataSources(Map.of());
      router.setDefaultTargetDataSource(db.dataSource());
      assertStarts(application(router, OnRabbit.class));
      assertThat(output).contains(NOT_FOUND);
    }
  }

  @Test
  void aTableInAnotherSchemaGetsAWarningUnlessTheSchemaIsSet(CapturedOutput output) {
    TestDatabase.shared(Server.MYSQL); // has the table
    try (var db = TestDatabase.empty(Server.MYSQL)) {
      assertStarts(application(db.dataSource(), OnRabbit.class));
      assertThat(output).contains(NOT_FOUND);
      assertRefused(application(db.dataSource(), OnRabbit.class).withPropertyValues("outrider.schema=" + db.name()));
    }
  }

  @Test
  void aDatabaseThatDoesNotAnswerGetsAWarning(CapturedOutput output) throws Exception {
    try (var silent = new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1"))) {
      var dataSource = new DriverManagerDataSource("jdbc:postgresql://127.0.0.1:" + silent.getLocalPort() + "/shop?sslmode=disable");
      assertStarts(application(dataSource, OnRabbit.class));
      assertThat(output).contains("Cannot check that inbox_events exists", "TimeoutException");
    }
  }

  @ParameterizedTest
  @CsvSource({"spring.flyway.enabled=true,false", "spring.flyway.enabled=true,true", "spring.sql.init.mode=always,true", "outrider.migrations.enabled=true,true"})
  void theCheckFollowsTheMigrations(String tool, boolean lazy, CapturedOutput output) throws Exception {
    Path script = Files.writeString(directory.resolve("V1__inbox.sql"), "create table inbox_events (consumer text, event_id text)");
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      var application = application(db.dataSource(), OnRabbit.class).withPropertyValues(tool, "outrider.migrations.sets=inbox",
          "spring.flyway.locations=filesystem:" + directory, "spring.sql.init.schema-locations=file:" + script);
      assertStarts(lazy ? application.withBean(LazyInitializationBeanFactoryPostProcessor.class) : application);
      assertThat(db.jdbc().queryForList("select 1 from inbox_events")).isEmpty();
      assertThat(output).doesNotContain("@Idempotent");
    }
  }

  @Test
  void theCheckFollowsTheChildsMigrations(CapturedOutput output) {
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      assertStarts(application(db.dataSource(), OnKafka.class).withPropertyValues("outrider.migrations.enabled=true",
          "outrider.migrations.sets=stream,ops", "outrider.retention.inbox=30d", "outrider.destinations.orders.to=${name}",
          "outrider.embedded.binary=" + TestDatabase.environment("OUTRIDER_BIN"), "outrider.embedded.directory=" + directory));
      assertThat(output).doesNotContain("@Idempotent");
    }
  }

  @Test
  void aLazyListenerDoesNotStopTheStart() {
    try (var db = TestDatabase.empty(Server.POSTGRES)) {
      assertStarts(application(db.dataSource(), OnKafka.class).withBean(LazyInitializationBeanFactoryPostProcessor.class));
    }
  }

  @ParameterizedTest
  @ValueSource(classes = {OnKafka.class, ByName.class, ByPartition.class})
  void oneNameInTwoGroupsOfATopicStopsTheStart(Class<?> listener) {
    RecordFilterStrategy<Object, Object> filter = message -> false;
    stopped(listener, KafkaClass.class).withBean(RecordFilterStrategy.class, () -> filter).withPropertyValues("name=ord.*").run(context ->
        assertThat(context).getFailure().rootCause().hasMessageContainingAll(listener.getSimpleName() + ".bill [group ord.*]", "[group mail]",
            "which both read orders", "such as @Idempotent(\"shop-"));
  }

  @Test
  void oneNameOnDifferentTopicsStarts(CapturedOutput output) {
    assertStarts(stopped(OnKafka.class, KafkaClass.class).withPropertyValues("name=billing"));
    assertThat(output).doesNotContain("@Idempotent");
  }

  @Test
  void oneNameOnTwoQueuesStopsTheStartUnlessBothMethodsShareIt(CapturedOutput output) {
    assertStarts(stopped(SharedOrders.class, SharedRefunds.class));
    assertThat(output).doesNotContain("@Idempotent");
    for (Class<?> other : List.of(OnRabbit.class, SharedOrders.class)) {
      stopped(other, RabbitClass.class).run(context -> assertThat(context).getFailure().rootCause()
          .hasMessageContainingAll(other.getSimpleName() + ".bill [queue ", "RabbitClass.send [queue mail]", "sharedByQueues = true"));
    }
  }

  @Test
  void oneNameOnATopicAndAQueueGetsAWarning(CapturedOutput output) {
    assertStarts(stopped(KafkaClass.class, RabbitClass.class));
    assertThat(output).contains("[group mail]", "RabbitClass.send [queue mail]");
  }

  @Test
  void correctListenersGetNoWarning(CapturedOutput output) {
    assertStarts(stopped(OnKafka.class, KafkaClass.class, Harmless.class).withPropertyValues("name=mail"));
    assertThat(output).doesNotContain("@Idempotent");
  }

  @ParameterizedTest
  @CsvSource({"MANUAL,MANUAL", "MANUAL_IMMEDIATE,NONE"})
  void otherAcknowledgmentModesGetAWarning(String kafka, String rabbit, CapturedOutput output) {
    assertStarts(stopped(OnKafka.class, OnRabbit.class)
        .withPropertyValues("spring.kafka.listener.ack-mode=" + kafka, "spring.rabbitmq.listener.simple.acknowledge-mode=" + rabbit));
    assertThat(output).contains("OnKafka.bill has the acknowledgment mode " + kafka, "OnRabbit.bill has the acknowledgment mode " + rabbit);
  }
}
