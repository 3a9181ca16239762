package example.websites

import dev.outrider.test.AutoConfigureDelivery
import dev.outrider.test.Delivery
import kotlinx.coroutines.runBlocking
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test
import org.junit.jupiter.api.assertThrows
import org.springframework.beans.factory.annotation.Autowired
import org.springframework.boot.test.context.SpringBootTest
import org.springframework.dao.DataIntegrityViolationException
import org.springframework.jdbc.core.JdbcTemplate
import org.springframework.jdbc.core.queryForObject

@SpringBootTest
@AutoConfigureDelivery
class WebsiteTest(@Autowired val controller: WebsiteController, @Autowired val websites: Websites, @Autowired val delivery: Delivery) {
    @Test
    fun classifiesANewWebsite() {
        runBlocking { controller.addAll(listOf("new.example")) }
        delivery.await()
        assertThat(websites.findAll().single { it.url == "new.example" }.category).isNotNull()
    }

    @Test
    fun rollsBackAWebsiteWithItsTask(@Autowired jdbc: JdbcTemplate) {
        fun tasks() = jdbc.queryForObject<Int>("select count(*) from outbox_tasks")
        val before = tasks()
        assertThrows<DataIntegrityViolationException> { runBlocking { controller.addAll(listOf("twice.example", "twice.example")) } }
        assertThat(websites.findAll()).noneMatch { it.url == "twice.example" }
        assertThat(tasks()).isEqualTo(before)
    }
}
