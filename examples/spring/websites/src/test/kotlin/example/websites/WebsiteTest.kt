package example.websites

import dev.outrider.test.AutoConfigureDelivery
import dev.outrider.test.Delivery
import org.assertj.core.api.Assertions.assertThat
import org.junit.jupiter.api.Test
import org.springframework.beans.factory.annotation.Autowired
import org.springframework.boot.test.context.SpringBootTest

@SpringBootTest
@AutoConfigureDelivery
class WebsiteTest(@Autowired val controller: WebsiteController, @Autowired val websites: Websites, @Autowired val delivery: Delivery) {
    @Test
    fun classifiesANewWebsite() {
        controller.add("new.example")
        delivery.await()
        assertThat(websites.findAll().single { it.url == "new.example" }.category).isNotNull()
    }
}
