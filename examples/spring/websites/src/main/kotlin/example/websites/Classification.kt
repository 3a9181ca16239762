package example.websites

import dev.outrider.task.TaskContext
import dev.outrider.task.TaskHandler
import dev.outrider.task.TaskOutcome
import org.springframework.beans.factory.annotation.Value
import org.springframework.data.repository.findByIdOrNull
import org.springframework.stereotype.Service
import org.springframework.web.client.RestClient
import org.springframework.web.client.RestClientException
import org.springframework.web.client.toEntity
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
    ): TaskOutcome {
        val website = websites.findByIdOrNull(request.websiteId)
        if (website == null || website.category != null) return TaskOutcome.complete()
        val call = api.post().header("Idempotency-Key", task.id).body(website.url)
        try {
            val response = call.retrieve().toEntity<String>()
            val jobAge = response.headers.getFirst("Job-Age")?.toLongOrNull() ?: 0
            if (response.statusCode.value() == 202 && jobAge > 3600) return TaskOutcome.fail("the remote job is too old")
            if (response.statusCode.value() == 202) return TaskOutcome.snooze("the remote job is running", Duration.ofSeconds(3))
            websites.setCategory(website.id, response.body.orEmpty())
            return TaskOutcome.complete()
        } catch (e: RestClientException) {
            return TaskOutcome.ofApi(e)
        }
    }
}
