package example.websites

import dev.outrider.task.TaskContext
import dev.outrider.task.TaskException
import dev.outrider.task.TaskHandler
import org.springframework.beans.factory.annotation.Value
import org.springframework.data.repository.findByIdOrNull
import org.springframework.http.HttpStatus
import org.springframework.stereotype.Service
import org.springframework.web.client.RestClient
import org.springframework.web.client.body
import java.time.Duration

data class Classify(
    val websiteId: Long,
)

@Service
class Classification(
    private val websites: Websites,
    client: RestClient.Builder,
    @Value("\${classifier.url}") url: String,
) {
    private val api = client.baseUrl(url).build()

    /** Not transactional, so no connection is held during the slow call. */
    @TaskHandler
    fun classify(
        request: Classify,
        task: TaskContext,
    ) {
        val website = websites.findByIdOrNull(request.websiteId) ?: return
        if (website.category == null) {
            websites.setCategory(website.id, categoryOf(website.url, idempotencyKey = task.id))
        }
    }

    private fun categoryOf(
        url: String,
        idempotencyKey: String,
    ): String =
        api
            .post()
            .header("Idempotency-Key", idempotencyKey)
            .body(url)
            .retrieve()
            .onStatus({ it == HttpStatus.TOO_MANY_REQUESTS }) { _, response ->
                val seconds = response.headers.getFirst("Retry-After")?.toLongOrNull() ?: 60
                throw TaskException.defer("the classifier is over its quota", Duration.ofSeconds(seconds))
            }.body<String>()
            .orEmpty()
}
