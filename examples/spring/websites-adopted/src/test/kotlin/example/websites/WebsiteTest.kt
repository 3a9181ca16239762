package example.websites

import dev.outrider.test.AutoConfigureDelivery
import dev.outrider.test.Delivery
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test
import org.springframework.beans.factory.annotation.Autowired
import org.springframework.boot.test.context.SpringBootTest
import org.springframework.jdbc.core.JdbcTemplate
import org.springframework.jdbc.core.queryForObject

@SpringBootTest
@AutoConfigureDelivery
class WebsiteTest(@Autowired val controller: WebsiteController, @Autowired val jdbc: JdbcTemplate, @Autowired val delivery: Delivery) {
    @Test
    fun classifiesANewWebsite() {
        controller.add("new.example")
        delivery.await()
        assertThat(jdbc.queryForObject<String>("select category from websites where url = 'new.example'")).isNotEmpty()
    }
}
