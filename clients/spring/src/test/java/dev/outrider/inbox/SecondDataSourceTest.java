package dev.outrider.inbox;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.mockito.Mockito.RETURNS_MOCKS;
import static org.mockito.Mockito.mock;
import static org.mockito.Mockito.when;

import dev.outrider.TestDatabase;
import dev.outrider.TestDatabase.Server;
import dev.outrider.jdbc.Database;
import dev.outrider.task.TaskHandler;
import java.io.IOException;
import java.util.UUID;
import javax.sql.DataSource;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.kafka.core.ProducerFactory;
import org.springframework.kafka.transaction.KafkaTransactionManager;
import org.springframework.transaction.annotation.EnableTransactionManagement;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.support.TransactionTemplate;

class SecondDataSourceTest {
  private final TestDatabase primary = TestDatabase.shared(Server.POSTGRES);
  private final TestDatabase billing = TestDatabase.shared(Server.MYSQL);
  private final String id = UUID.randomUUID().toString();

  @Configuration(proxyBeanMethods = false)
  @EnableTransactionManagement
  static class Base {
    @Bean
    static IdempotentPostProcessor idempotent(BeanFactory beans) {
      return new IdempotentPostProcessor(beans);
    }
  }

  static class Named {
    @TaskHandler("Credit")
    @Idempotent("credits")
    @Transactional("billingTx")
    public void credit() throws IOException {
      throw new IOException("declined");
    }
  }

  static class Plain {
    @TaskHandler("Credit")
    @Idempotent("credits")
    public void credit() {}
  }

  /** Follows the guide. */
  static class Credits {
    private final Inbox inbox;
    private final JdbcTemplate accounts;

    Credits(DataSource billing) {
      inbox = new Inbox(new Database(billing, null));
      accounts = new JdbcTemplate(billing);
    }

    @TaskHandler("Credit")
    @Transactional("billingTx")
    public void credit() {
      inbox.once("credits", CurrentMessage.eventId(), () -> accounts.update("update accounts set balance = balance + 1"));
    }
  }

  static class InKafkaTransaction {
    @TaskHandler("Credit")
    @Idempotent("credits")
    @Transactional("kafkaTx")
    public void credit() {}
  }

  static class KafkaCaller {
    @Transactional("kafkaTx")
    public void run(Runnable work) {
      work.run();
    }
  }

  private static KafkaTransactionManager<?, ?> kafkaManager() {
    ProducerFactory<?, ?> producers = mock(ProducerFactory.class, RETURNS_MOCKS);
    when(producers.transactionCapable()).thenReturn(true);
    return new KafkaTransactionManager<>(producers);
  }

  private ApplicationContextRunner application(TestDatabase inbox, Class<?> handler) {
    return new ApplicationContextRunner()
        .withUserConfiguration(Base.class)
        .withBean("transactionManager", DataSourceTransactionManager.class, () -> new DataSourceTransactionManager(primary.dataSource()))
        .withBean("billingTx", DataSourceTransactionManager.class, () -> new DataSourceTransactionManager(billing.dataSource()))
        .withBean("kafkaTx", KafkaTransactionManager.class, SecondDataSourceTest::kafkaManager)
        .withBean(Inbox.class, () -> new Inbox(new Database(inbox.dataSource(), null)))
        .withBean(handler);
  }

  private int records(TestDatabase database) {
    return database.jdbc().queryForList("select 1 from inbox_events where event_id = ?", id).size();
  }

  @Test
  void refusesToStartWithAnotherManager() {
    application(primary, Named.class).run(context -> assertThat(context).getFailure().hasMessageContaining("another DataSource"));
  }

  @Test
  void acceptsTheCallersTransactionOnTheInbox() {
    application(billing, Plain.class).run(context -> {
      Runnable deliver = () -> CurrentMessage.run(id, context.getBean(Plain.class)::credit);
      assertThatThrownBy(deliver::run).hasMessageContaining("does not include Outrider's DataSource");
      assertThat(records(billing)).isZero();
      billing.transactions().executeWithoutResult(status -> deliver.run());
      assertThat(records(billing)).isOne();
    });
  }

  @Test
  void refusesACallInAnotherTransaction() {
    application(primary, Plain.class).run(context -> {
      Runnable deliver = () -> CurrentMessage.run(id, context.getBean(Plain.class)::credit);
      assertThatThrownBy(() -> billing.transactions().executeWithoutResult(status -> deliver.run()))
          .hasMessageContaining("does not include Outrider's DataSource");
      assertThat(records(primary)).isZero();
      deliver.run();
      assertThat(records(primary)).isOne();
    });
  }

  @Test
  void refusesKafkasManager() {
    application(primary, InKafkaTransaction.class).run(context -> assertThat(context).getFailure().hasMessageContaining("publish with Outbox"));
  }

  @Test
  void refusesACallInKafkasTransaction() {
    application(primary, Plain.class).withBean(KafkaCaller.class).run(context -> {
      Runnable deliver = () -> context.getBean(KafkaCaller.class).run(() -> CurrentMessage.run(id, context.getBean(Plain.class)::credit));
      assertThatThrownBy(deliver::run).hasMessageContaining("publish with Outbox");
      assertThat(records(primary)).isZero();
      // A listener container begins such a transaction for its offsets.
      new TransactionTemplate(kafkaManager()).executeWithoutResult(status -> CurrentMessage.run(id, context.getBean(Plain.class)::credit));
      assertThat(records(primary)).isOne();
    });
  }

  @Test
  void inboxOfTheSecondDataSourceGivesOneEffectPerTask() {
    try (TestDatabase second = TestDatabase.empty(Server.POSTGRES)) {
      second.migrate("--set", "inbox");
      second.jdbc().execute("""
          create table accounts as select 0 as balance;
          create sequence commits;
          create function refuse() returns trigger language plpgsql as $$
            begin if nextval('commits') % 3 = 0 then raise 'the commit fails'; end if; return null; end $$;
          create constraint trigger refuse after update on accounts initially deferred for each row execute function refuse()""");
      application(primary, Plain.class)
          .withAllowBeanDefinitionOverriding(true)
          .withBean("billingTx", DataSourceTransactionManager.class, () -> new DataSourceTransactionManager(second.dataSource()))
          .withBean(Credits.class, second.dataSource())
          .run(context -> {
            int failed = 0;
            for (int attempt = 0; attempt < 3 * 40; attempt++) {
              Throwable failure = catchThrowable(deliver(id + attempt / 3, context.getBean(Credits.class)));
              if (failure != null) {
                assertThat(failure).hasStackTraceContaining("the commit fails");
                failed++;
              }
            }
            assertThat(failed).isGreaterThan(10);
            assertThat(second.jdbc().queryForObject("select balance from accounts", Integer.class)).isEqualTo(40);
          });
    }
  }

  private static ThrowingCallable deliver(String task, Credits credits) {
    return () -> CurrentMessage.run(task, credits::credit);
  }

  @Test
  void rollsBackTheRecordInTheSecondDataSource() {
    application(billing, Named.class).run(context -> {
      CurrentMessage.run(id, () -> assertThatThrownBy(context.getBean(Named.class)::credit).hasMessage("declined"));
      assertThat(records(billing)).isZero();
    });
  }
}
