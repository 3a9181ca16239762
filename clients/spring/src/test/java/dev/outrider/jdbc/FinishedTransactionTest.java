package dev.outrider.jdbc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_MANDATORY;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_NESTED;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_REQUIRED;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_REQUIRES_NEW;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_SUPPORTS;

import com.zaxxer.hikari.HikariDataSource;
import dev.outrider.Batch;
import dev.outrider.Outbox;
import dev.outrider.Task;
import dev.outrider.TestDatabase;
import dev.outrider.autoconfigure.OutriderAutoConfiguration;
import dev.outrider.inbox.Inbox;
import jakarta.transaction.Synchronization;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.assertj.core.api.SoftAssertions;
import org.hibernate.Session;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.springframework.context.PayloadApplicationEvent;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.core.Ordered;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.orm.jpa.EntityManagerFactoryUtils;
import org.springframework.orm.jpa.JpaTransactionManager;
import org.springframework.orm.jpa.LocalContainerEntityManagerFactoryBean;
import org.springframework.orm.jpa.vendor.HibernateJpaVendorAdapter;
import org.springframework.transaction.IllegalTransactionStateException;
import org.springframework.transaction.TransactionExecution;
import org.springframework.transaction.TransactionExecutionListener;
import org.springframework.transaction.event.TransactionPhase;
import org.springframework.transaction.event.TransactionalApplicationListener;
import org.springframework.transaction.support.AbstractPlatformTransactionManager;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;

/** Writes from every callback that follows a commit or rollback, with managers that the application defines. */
class FinishedTransactionTest {
  private final String id = UUID.randomUUID().toString();
  private AbstractPlatformTransactionManager manager;

  @ParameterizedTest(name = "{0}, autocommit {1}, bean {2}, {3}")
  @CsvSource({
    "jdbc,true,true,POSTGRES", "jdbc,false,true,POSTGRES", "jpa,true,true,POSTGRES", "jpa,false,true,POSTGRES",
    "jdbc,true,false,POSTGRES", "jdbc,false,false,POSTGRES", "jpa,true,false,POSTGRES", "jpa,false,false,POSTGRES",
    "jdbc,true,true,MYSQL", "jpa,true,true,MYSQL", "jdbc,true,true,MARIADB", "jpa,true,true,MARIADB"
  })
  void acceptsOnlyANewTransaction(String kind, boolean autoCommit, boolean bean, TestDatabase.Server server) {
    try (var db = TestDatabase.empty(server);
        var pool = new HikariDataSource();
        var context = new AnnotationConfigApplicationContext()) {
      db.migrate("--set", "stream,tasks,inbox");
      pool.setJdbcUrl(db.jdbcUrl());
      pool.setMaximumPoolSize(2);
      pool.setAutoCommit(autoCommit);
      manager = kind.equals("jpa") ? jpa(pool) : new JdbcTransactionManager(pool);
      manager.setTransactionExecutionListeners(List.of());
      context.registerBean(HikariDataSource.class, () -> pool);
      if (bean) {
        context.registerBean(AbstractPlatformTransactionManager.class, () -> manager);
      }
      context.register(OutriderAutoConfiguration.class);
      context.refresh();
      Outbox outbox = context.getBean(Outbox.class);
      var inbox = new Inbox(context.getBean(Database.class));
      List<Runnable> writes = List.of(
          () -> outbox.publish("order", 1, "T", null),
          () -> outbox.enqueue(Task.of("T", null)),
          () -> outbox.enqueueBatch(Batch.named(UUID.randomUUID().toString()), List.of()),
          () -> inbox.once(UUID.randomUUID().toString(), id, () -> {}));

      var softly = new SoftAssertions();
      Map<String, Consumer<Runnable>> callbacks = callbacks();
      callbacks.forEach((phase, callback) -> {
        scopes().forEach((name, scope) -> {
          for (Runnable write : writes) {
            softly.assertThat(outcome(callback, () -> scope.accept(write)))
                .as("%s, %s", phase, name).isInstanceOf(IllegalTransactionStateException.class);
          }
        });
        Throwable error = outcome(callback, () -> in(PROPAGATION_REQUIRES_NEW, () ->
            in(PROPAGATION_REQUIRED, () -> writes.forEach(Runnable::run))));
        if (bean) {
          softly.assertThat(error).as("%s, REQUIRES_NEW", phase).isNull();
        } else {
          softly.assertThat(error).as("%s, REQUIRES_NEW", phase).hasMessageContainingAll("addListener", "One JDBC transaction").hasMessageNotContaining("REQUIRES_NEW");
        }
      });
      rolledBack(() -> writes.forEach(write ->
          softly.assertThat(catchThrowable(CompletableFuture.runAsync(write)::join))
              .as("another thread").hasCauseInstanceOf(IllegalTransactionStateException.class)));
      in(PROPAGATION_REQUIRED, () -> { // the outer transaction outlives the inner one
        in(PROPAGATION_REQUIRES_NEW, () -> {});
        listen(TransactionPhase.BEFORE_COMMIT, () -> in(PROPAGATION_REQUIRED, () -> writes.forEach(Runnable::run)));
      });
      for (Table table : Table.values()) {
        softly.assertThat(db.jdbc().queryForObject("select count(*) from " + table.sqlName, Integer.class))
            .as(table.sqlName).isEqualTo(1 + (bean ? callbacks.size() : 0));
      }
      softly.assertAll();
    }
  }

  @ParameterizedTest
  @CsvSource({"jdbc", "jpa"})
  void reportsEachChangedTableOnceAfterTheCommit(String kind) {
    try (var db = TestDatabase.empty(TestDatabase.Server.POSTGRES); var pool = new HikariDataSource(); var context = new AnnotationConfigApplicationContext()) {
      db.migrate("--set", "stream,tasks");
      pool.setJdbcUrl(db.jdbcUrl());
      pool.setMaximumPoolSize(2);
      manager = kind.equals("jpa") ? jpa(pool) : new JdbcTransactionManager(pool);
      context.registerBean(HikariDataSource.class, () -> pool);
      context.register(OutriderAutoConfiguration.class);
      context.refresh();
      Outbox outbox = context.getBean(Outbox.class);
      var reported = new ArrayList<Table>();
      context.getBean(Database.class).watchCommits(reported::add);
      Task task = Task.of("T", null).unique(1);
      Runnable publish = () -> outbox.publish("order", 1, "T", null);

      new TransactionTemplate(manager).executeWithoutResult(status -> {
        publish.run();
        in(PROPAGATION_REQUIRES_NEW, () -> outbox.enqueue(task));
        status.setRollbackOnly();
      });
      in(PROPAGATION_REQUIRED, () -> {
        publish.run();
        in(PROPAGATION_REQUIRED, publish);
        outbox.enqueue(task); // a duplicate changes nothing
        assertThat(reported).containsExactly(Table.TASKS);
      });
      assertThat(reported).containsExactly(Table.TASKS, Table.EVENTS);

      reported.clear();
      in(PROPAGATION_REQUIRED, () -> outbox.replace(task));
      in(PROPAGATION_REQUIRED, () -> outbox.move("T", 1, Duration.ofSeconds(1)));
      in(PROPAGATION_REQUIRED, () -> listen(TransactionPhase.BEFORE_COMMIT, publish));
      assertThat(reported).containsExactly(Table.TASKS, Table.TASKS, Table.EVENTS);
    }
  }

  private static Throwable outcome(Consumer<Runnable> callback, Runnable action) {
    var outcomes = new ArrayList<Throwable>();
    callback.accept(() -> outcomes.add(catchThrowable(action::run)));
    assertThat(outcomes).hasSize(1);
    return outcomes.get(0);
  }

  private Map<String, Consumer<Runnable>> scopes() {
    var scopes = new LinkedHashMap<String, Consumer<Runnable>>();
    scopes.put("direct", Runnable::run);
    scopes.put("REQUIRED", write -> in(PROPAGATION_REQUIRED, write));
    scopes.put("SUPPORTS", write -> in(PROPAGATION_SUPPORTS, write));
    scopes.put("MANDATORY", write -> in(PROPAGATION_MANDATORY, write));
    scopes.put("REQUIRED after REQUIRES_NEW", write -> in(PROPAGATION_REQUIRED, () -> {
      in(PROPAGATION_REQUIRES_NEW, () -> {});
      write.run();
    }));
    if (manager instanceof JdbcTransactionManager) {
      scopes.put("NESTED in REQUIRED", write -> in(PROPAGATION_REQUIRED, () -> in(PROPAGATION_NESTED, write)));
    }
    return scopes;
  }

  /** Each callback runs a transaction, and then the action. */
  private Map<String, Consumer<Runnable>> callbacks() {
    var callbacks = new LinkedHashMap<String, Consumer<Runnable>>();
    callbacks.put("AFTER_COMMIT", action -> in(PROPAGATION_REQUIRED, () -> listen(TransactionPhase.AFTER_COMMIT, action)));
    callbacks.put("AFTER_COMPLETION", action -> in(PROPAGATION_REQUIRED, () -> listen(TransactionPhase.AFTER_COMPLETION, action)));
    callbacks.put("AFTER_ROLLBACK", action -> rolledBack(() -> listen(TransactionPhase.AFTER_ROLLBACK, action)));
    callbacks.put("synchronization", action -> in(PROPAGATION_REQUIRED, () ->
        TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
          @Override
          public int getOrder() {
            return Ordered.HIGHEST_PRECEDENCE;
          }

          @Override
          public void afterCommit() {
            action.run();
          }
        })));
    addCompletionCallbacks(callbacks, "commit", work -> in(PROPAGATION_REQUIRED, work));
    addCompletionCallbacks(callbacks, "rollback", this::rolledBack);
    return callbacks;
  }

  private void addCompletionCallbacks(Map<String, Consumer<Runnable>> callbacks, String end, Consumer<Runnable> transaction) {
    callbacks.put("execution listener, " + end, action -> {
      var original = manager.getTransactionExecutionListeners();
      var listeners = new ArrayList<>(original);
      listeners.add(new TransactionExecutionListener() {
        @Override
        public void afterCommit(TransactionExecution execution, Throwable failure) {
          manager.setTransactionExecutionListeners(original);
          action.run();
        }

        @Override
        public void afterRollback(TransactionExecution execution, Throwable failure) {
          afterCommit(execution, failure);
        }
      });
      manager.setTransactionExecutionListeners(listeners);
      transaction.accept(() -> {});
    });
    if (manager instanceof JpaTransactionManager jpa) {
      callbacks.put("Hibernate, " + end, action -> transaction.accept(() ->
          EntityManagerFactoryUtils.getTransactionalEntityManager(jpa.getEntityManagerFactory())
              .unwrap(Session.class).getTransaction().registerSynchronization(new Synchronization() {
                @Override
                public void beforeCompletion() {}

                @Override
                public void afterCompletion(int status) {
                  action.run();
                }
              })));
    }
  }

  /** Does what publishing an event to a TransactionalEventListener method does. */
  private void listen(TransactionPhase phase, Runnable action) {
    TransactionalApplicationListener.<String>forPayload(phase, payload -> action.run())
        .onApplicationEvent(new PayloadApplicationEvent<>(this, id));
  }

  private void in(int propagation, Runnable work) {
    var template = new TransactionTemplate(manager);
    template.setPropagationBehavior(propagation);
    template.executeWithoutResult(status -> work.run());
  }

  private void rolledBack(Runnable work) {
    new TransactionTemplate(manager).executeWithoutResult(status -> {
      work.run();
      status.setRollbackOnly();
    });
  }

  private static JpaTransactionManager jpa(HikariDataSource pool) {
    var factory = new LocalContainerEntityManagerFactoryBean();
    factory.setDataSource(pool);
    factory.setJpaVendorAdapter(new HibernateJpaVendorAdapter());
    factory.setPackagesToScan(FinishedTransactionTest.class.getPackageName());
    factory.afterPropertiesSet();
    return new JpaTransactionManager(factory.getObject());
  }
}
