package cases

import ch.qos.logback.classic.Logger
import ch.qos.logback.classic.spi.ILoggingEvent
import ch.qos.logback.core.read.ListAppender
import dev.outrider.EventContext
import dev.outrider.Outbox
import dev.outrider.OutboxListener
import dev.outrider.Task
import dev.outrider.task.TaskHandler
import dev.outrider.task.TaskOutcome
import dev.outrider.test.AutoConfigureDelivery
import dev.outrider.test.Delivery
import io.kotest.core.extensions.ApplyExtension
import io.kotest.core.spec.style.BehaviorSpec
import io.kotest.extensions.spring.SpringExtension
import io.kotest.extensions.spring.SpringRootTestExtension
import org.assertj.core.api.Assertions.assertThat
import org.slf4j.LoggerFactory
import org.springframework.boot.test.context.SpringBootTest
import org.springframework.transaction.support.TransactionTemplate

class Failing(private val outbox: Outbox, private val transaction: TransactionTemplate) {
    @Volatile
    var heard = ""

    fun write() = transaction.executeWithoutResult {
        outbox.publish("order", 1, "Placed", "{}")
        outbox.enqueue(Task.of("Charge", null))
    }

    @TaskHandler("Charge")
    fun charge() = TaskOutcome.fail("declined")

    @OutboxListener("view", types = ["Placed"], from = OutboxListener.From.EARLIEST)
    fun placed(event: EventContext) {
        heard = event.aggregateId()
    }
}

@SpringBootTest(classes = [WithJdbc::class, Failing::class], properties = ["outrider.migrations.enabled=true", "outrider.destinations.orders.to=orders"])
@AutoConfigureDelivery
annotation class DeliversOrders

@DeliversOrders
@ApplyExtension(SpringExtension::class)
class LeafModeTest(orders: Failing, delivery: Delivery) : BehaviorSpec({
    fun warningsOfAwait(): String {
        val log = ListAppender<ILoggingEvent>().apply { start() }
        (LoggerFactory.getLogger(Delivery::class.java) as Logger).addAppender(log)
        delivery.await()
        return log.list.joinToString { it.message }
    }
    Given("an order") {
        When("it is placed") {
            orders.write()
            Then("await names what it ignores") {
                assertThat(warningsOfAwait()).contains("SpringTestLifecycleMode.Root", "event Placed", "task Charge")
                assertThat(warningsOfAwait()).isEmpty()
            }
        }
    }
})

@DeliversOrders
@ApplyExtension(SpringRootTestExtension::class)
class RootModeTest(orders: Failing, delivery: Delivery) : BehaviorSpec({
    Given("an order") {
        When("it is placed") {
            orders.write()
            Then("that work counts") {
                assertThat(delivery.await().events()).hasSize(1)
                assertThat(orders.heard).isEqualTo("1")
                assertThat(delivery.failures()).singleElement().asString().contains("declined")
            }
        }
    }
})
