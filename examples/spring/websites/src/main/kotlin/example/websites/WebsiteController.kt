package example.websites

import dev.outrider.Outbox
import dev.outrider.Task
import org.springframework.dao.DataIntegrityViolationException
import org.springframework.http.HttpStatus
import org.springframework.transaction.annotation.Transactional
import org.springframework.web.bind.annotation.ExceptionHandler
import org.springframework.web.bind.annotation.PostMapping
import org.springframework.web.bind.annotation.RequestParam
import org.springframework.web.bind.annotation.ResponseStatus
import org.springframework.web.bind.annotation.RestController

@RestController
class WebsiteController(
    private val websites: Websites,
    private val outbox: Outbox,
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

    @ExceptionHandler(DataIntegrityViolationException::class)
    @ResponseStatus(HttpStatus.CONFLICT)
    fun conflict() = "the URL exists or is too long"
}
