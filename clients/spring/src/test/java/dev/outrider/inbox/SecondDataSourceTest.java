package dev.outrider.inbox;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.outrider.TestDatabase;
import dev.outrider.TestDatabase.Server;
import dev.outrider.jdbc.Database;
import dev.outrider.task.TaskHandler;
import java.io.IOException;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.jdbc.datasource.DataSourceTransactionManager;
import org.springframework.transaction.annotation.EnableTransactionManagement;
import org.springframework.transaction.annotation.Transactional;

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

  private ApplicationContextRunner application(TestDatabase inbox, Class<?> handler) {
    return new ApplicationContextRunner()
        .withUserConfiguration(Base.class)
        .withBean("transactionManager", DataSourceTransactionManager.class, () -> new DataSourceTransactionManager(primary.dataSource()))
        .withBean("billingTx", DataSourceTransactionManager.class, () -> new DataSourceTransactionManager(billing.dataSource()))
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
  void rollsBackTheRecordInTheSecondDataSource() {
    application(billing, Named.class).run(context -> {
      CurrentMessage.run(id, () -> assertThatThrownBy(context.getBean(Named.class)::credit).hasMessage("declined"));
      assertThat(records(billing)).isZero();
    });
  }
}
