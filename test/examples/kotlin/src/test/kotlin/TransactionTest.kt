package cases

import dev.outrider.Outbox
import dev.outrider.Task
import dev.outrider.inbox.Inbox
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.runBlocking
import kotlinx.coroutines.withContext
import org.assertj.core.api.Assertions.assertThat
import org.assertj.core.api.Assertions.assertThatThrownBy
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.extension.ExtendWith
import org.junit.jupiter.params.ParameterizedTest
import org.junit.jupiter.params.provider.ValueSource
import org.springframework.beans.factory.getBean
import org.springframework.boot.SpringApplication
import org.springframework.boot.autoconfigure.EnableAutoConfiguration
import org.springframework.boot.test.system.CapturedOutput
import org.springframework.boot.test.system.OutputCaptureExtension
import org.springframework.context.annotation.Bean
import org.springframework.core.env.Environment
import org.springframework.jdbc.core.JdbcTemplate
import org.springframework.jdbc.datasource.DriverManagerDataSource
import org.springframework.transaction.annotation.Transactional
import org.springframework.transaction.support.TransactionTemplate
import javax.sql.DataSource

@EnableAutoConfiguration
class WithR2dbc

class AlsoJdbc {
    @Bean
    fun dataSource(env: Environment) = DriverManagerDataSource(
        env.getRequiredProperty("spring.datasource.url"), env.getRequiredProperty("spring.datasource.username"), env.getRequiredProperty("spring.datasource.password"),
    )
}

open class Coroutine {
    @Transactional("transactionManager")
    open suspend fun inJdbc(work: () -> Unit) = work()

    @Transactional("connectionFactoryTransactionManager")
    open suspend fun inR2dbc(work: () -> Unit) = work()
}

class NeedsOutbox(val outbox: Outbox)

class NeedsInbox(val inbox: Inbox)

@ExtendWith(OutputCaptureExtension::class)
class TransactionTest {
    private fun start(sources: List<Class<*>>, vararg arguments: String) = SpringApplication.run(sources.toTypedArray(), arguments)

    @ParameterizedTest
    @ValueSource(booleans = [false, true])
    fun refusesASuspendingTransactionAndAcceptsItsAdvice(reactive: Boolean) {
        val sources = if (reactive) listOf(WithR2dbc::class.java, AlsoJdbc::class.java) else listOf(WithJdbc::class.java)
        start(sources + Coroutine::class.java, "--outrider.migrations.enabled=true").use { context ->
            val bean = context.getBean<Coroutine>()
            val outbox = context.getBean<Outbox>()
            val dataSource = context.getBean<DataSource>()
            val writes = listOf<() -> Unit>(
                { outbox.enqueue(Task.of("RolledBack", null)) },
                { outbox.publish("site", 1, "RolledBack", "{}") },
                { outbox.cancel("RolledBack", 1) },
                { context.getBean<Inbox>().once("consumer", "1") {} },
            )
            for (write in writes) {
                assertThatThrownBy { runBlocking { if (reactive) bean.inR2dbc(write) else bean.inJdbc(write) } }
                    .hasMessageContainingAll("One JDBC transaction must contain both", "suspending function", "reactive transaction")
            }
            runBlocking {
                withContext(Dispatchers.IO) {
                    context.getBean<TransactionTemplate>().executeWithoutResult { status ->
                        writes.forEach { it() }
                        status.setRollbackOnly()
                    }
                }
            }
            assertThat(JdbcTemplate(dataSource).queryForList("select 1 from outbox_tasks where task_type = 'RolledBack'")).isEmpty()
        }
    }

    @Test
    fun explainsAStartWithOnlyR2dbc(log: CapturedOutput) {
        val starts = listOf(
            { start(listOf(WithR2dbc::class.java), "--outrider.migrations.enabled=true") },
            { start(listOf(WithR2dbc::class.java), "--outrider.destinations.orders.to=orders") },
            { start(listOf(WithR2dbc::class.java, NeedsOutbox::class.java)) },
            { start(listOf(WithR2dbc::class.java, NeedsInbox::class.java)) },
        )
        for (start in starts) {
            val before = log.all.length
            assertThatThrownBy { start() }.hasStackTraceContaining("dev.outrider")
            assertThat(log.all.drop(before)).contains("Outrider needs one JDBC DataSource", "cannot join a reactive transaction")
        }
    }
}
