package example.websites

import org.springframework.jdbc.core.JdbcTemplate
import org.springframework.transaction.annotation.Transactional
import org.springframework.web.bind.annotation.PostMapping
import org.springframework.web.bind.annotation.RequestParam
import org.springframework.web.bind.annotation.RestController
import java.util.UUID

/** Writes to the application's own task table, without Outrider's API. */
@RestController
class WebsiteController(
    private val jdbc: JdbcTemplate,
) {
    @PostMapping("/websites")
    @Transactional
    fun add(
        @RequestParam url: String,
    ) {
        val id = UUID.randomUUID().toString()
        jdbc.update("insert into websites (id, url) values (uuid_to_bin(?), ?)", id, url)
        jdbc.update(
            """insert into website_category_classification_outbox (id, website_id, status, attempt_count, created_at, version)
               values (uuid_to_bin(uuid()), uuid_to_bin(?), 'PENDING', 0, now(6), 0)""",
            id,
        )
    }
}
