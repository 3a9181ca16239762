package cases

import com.fasterxml.jackson.annotation.JsonTypeInfo
import dev.outrider.InvalidMessageException
import dev.outrider.Task
import dev.outrider.json.Jackson2Codec
import dev.outrider.json.Jackson3Codec
import dev.outrider.json.PayloadCodecs
import dev.outrider.task.OnTaskFailed
import dev.outrider.task.TaskContext
import dev.outrider.task.TaskFailure
import dev.outrider.task.TaskHandler
import dev.outrider.task.TaskHandlers
import dev.outrider.task.TaskOutcome
import kotlinx.coroutines.delay
import kotlinx.coroutines.runBlocking
import org.assertj.core.api.Assertions.assertThat
import org.assertj.core.api.Assertions.assertThatThrownBy
import org.junit.jupiter.api.Test
import org.springframework.boot.autoconfigure.EnableAutoConfiguration
import org.springframework.boot.test.context.runner.ApplicationContextRunner
import kotlin.time.Duration
import kotlin.time.Duration.Companion.seconds
import kotlin.time.toJavaDuration

@EnableAutoConfiguration(excludeName = ["org.springframework.boot.r2dbc.autoconfigure.R2dbcAutoConfiguration"])
class WithJdbc

@JsonTypeInfo(use = JsonTypeInfo.Id.SIMPLE_NAME)
sealed interface Command {
    object Stop : Command

    data object Pause : Command

    object Reset : Command {
        val reason = "manual"
    }
}

internal object Internal

private object Private

private data class Hidden(val private: Private, val commands: List<Command>, val size: Size)

data class Size(val bytes: Int) {
    companion object {
        @JvmField val INSTANCE = Size(0)
    }
}

private data class Batch(val first: Command.Stop, val rest: List<Command>, val byName: Map<String, Command?>, val internal: Internal, val size: Size)

data class KotlinWait(val duration: Duration)

data class JavaWait(val duration: java.time.Duration)

private class Handlers {
    val received = mutableListOf<Any>()

    @TaskHandler
    fun command(command: Command) { received += command }

    @TaskHandler
    fun batch(batch: Batch) { received += batch }

    @TaskHandler
    fun kotlinWait(wait: KotlinWait) { received += wait }

    @TaskHandler
    fun javaWait(wait: JavaWait) { received += wait }

    @OnTaskFailed
    fun waitFailed(wait: JavaWait?, failure: TaskFailure) { received += wait ?: failure.error }

    @TaskHandler("Paid")
    fun paid(task: TaskContext) = runBlocking {
        delay(1)
        task.reportCost(1)
        task.reportCost(2L)
        task.reportCost(0.5)
        task.reportCost(null)
        TaskOutcome.snooze("later", 3.seconds.toJavaDuration())
    }
}

class Suspending {
    @TaskHandler("Wait")
    suspend fun run() = delay(1)
}

class NotNullable {
    @OnTaskFailed
    fun failed(failure: TaskFailure, wait: JavaWait) {}
}

class PayloadTest {
    private val bean = Handlers()
    private val application = ApplicationContextRunner().withUserConfiguration(WithJdbc::class.java).withPropertyValues("outrider.embedded.enabled=false")

    private fun withHandlers(test: (TaskHandlers) -> Unit) {
        application.withBean(Handlers::class.java, { bean }).run { test(it.getBean(TaskHandlers::class.java)) }
    }

    @Test
    fun anObjectArrivesAsItself() = withHandlers { handlers ->
        val commands = listOf(Command.Stop, Command.Pause, Command.Reset)
        val payloads = commands + Batch(Command.Stop, commands, mapOf("a" to Command.Stop, "b" to null), Internal, Size(7))
        payloads.forEach { handlers.run(it) }
        assertThat(bean.received).isEqualTo(payloads)
    }

    @Test
    fun aPrivateObjectArrivesAsItselfWithJackson2AndFailsWithJackson3() {
        val payload = Hidden(Private, listOf(Command.Stop, Command.Pause, Command.Reset), Size(7))
        val bytes = Jackson2Codec().serialize(payload)
        assertThat(Jackson2Codec().deserialize(bytes, Hidden::class.java)).isEqualTo(payload)
        assertThatThrownBy { Jackson3Codec().deserialize(bytes, Hidden::class.java) }.hasStackTraceContaining("IllegalAccessException")
    }

    @Test
    fun aKotlinDurationIsRefusedWithItsRemedy() = withHandlers { handlers ->
        val payload = KotlinWait(3.seconds)
        assertThatThrownBy { handlers.check(Task.of(payload), PayloadCodecs.standalone().encode(payload)) }
            .isInstanceOf(InvalidMessageException::class.java).hasMessageContaining("java.time.Duration instead of kotlin.time.Duration")
        handlers.run(JavaWait(3.seconds.toJavaDuration()))
        assertThat(bean.received).containsExactly(JavaWait(3.seconds.toJavaDuration()))
    }

    @Test
    fun aSuspendingHandlerIsToldToBlock() {
        application.withBean(Suspending::class.java).run { assertThat(it.startupFailure).hasStackTraceContaining("in runBlocking") }
    }

    @Test
    fun aFailureHandlerTakesANullablePayload() = withHandlers { handlers ->
        handlers.run(TaskContext.of("JavaWait").withFailure(TaskFailure("1", "", "", "", "refused", "undecodable", false)), "[")
        assertThat(bean.received).containsExactly("undecodable")
        application.withBean(NotNullable::class.java).run { assertThat(it.startupFailure).hasStackTraceContaining("declare the parameter as JavaWait?") }
    }

    @Test
    fun aBlockingHandlerReportsItsCost() = withHandlers { handlers ->
        val task = TaskContext.of("Paid")
        assertThat(handlers.run(task).toString()).contains("later")
        assertThat(task.reportedCost()).hasValue(3.5)
    }
}
