package example.websites

import dev.outrider.Outbox
import dev.outrider.Task
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.withContext
import org.springframework.dao.DataIntegrityViolationException
import org.springframework.http.HttpStatus
import org.springframework.transaction.annotation.Transactional
import org.springframework.transaction.support.TransactionTemplate
import org.springframework.web.bind.annotation.ExceptionHandler
import org.springframework.web.bind.annotation.PostMapping
import org.springframework.web.bind.annotation.RequestParam
import org.springframework.web.bind.annotation.ResponseStatus
import org.springframework.web.bind.annotation.RestController

@RestController
class WebsiteController(
    private val websites: Websites,
    private val outbox: Outbox,
    private val transaction: TransactionTemplate,
) {
    @PostMapping("/websites")
    @Transactional
    fun add(
        @RequestParam url: String,
        @RequestParam customer: String = "anonymous",
    ) {
        val website = websites.save(Website(url))
        outbox.enqueue(Task.of(Classify(website.id)).group(customer))
    }

    /** Adds all websites or none. `@Transactional` would not cover a suspending function. */
    @PostMapping("/imports")
    suspend fun addAll(
        @RequestParam urls: List<String>,
    ) = withContext(Dispatchers.IO) {
        transaction.executeWithoutResult {
            for (url in urls) {
                val website = websites.save(Website(url))
                outbox.enqueue(Task.of(Classify(website.id)))
            }
        }
    }

    @ExceptionHandler(DataIntegrityViolationException::class)
    @ResponseStatus(HttpStatus.CONFLICT)
    fun conflict() = "the URL exists or is too long"
}
