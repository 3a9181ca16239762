package example.websites

import dev.outrider.task.TaskContext
import dev.outrider.task.TaskHandler
import dev.outrider.task.TaskOutcome
import org.springframework.beans.factory.annotation.Value
import org.springframework.jdbc.core.JdbcTemplate
import org.springframework.stereotype.Service
import org.springframework.web.client.RestClient
import org.springframework.web.client.RestClientException
import org.springframework.web.client.toEntity
import java.time.Duration

@Service
class Classification(
    private val jdbc: JdbcTemplate,
    client: RestClient.Builder,
    @Value("\${classifier.url}") url: String,
) {
    private val api = client.baseUrl(url).build()

    /** The table has no type and no payload. Its column website_id is the aggregate ID. */
    @TaskHandler
    fun classify(task: TaskContext): TaskOutcome {
        val unclassified = "id = uuid_to_bin(?) and category is null"
        val urls = jdbc.queryForList("select url from websites where $unclassified", String::class.java, task.aggregateId)
        val url = urls.singleOrNull() ?: return TaskOutcome.complete()
        val call = api.post().header("Idempotency-Key", task.id).body(url)
        try {
            val response = call.retrieve().toEntity<String>()
            val jobAge = response.headers.getFirst("Job-Age")?.toLongOrNull() ?: 0
            if (response.statusCode.value() == 202 && jobAge > 3600) return TaskOutcome.fail("the remote job is too old")
            if (response.statusCode.value() == 202) return TaskOutcome.snooze("the remote job is running", Duration.ofSeconds(3))
            jdbc.update("update websites set category = ? where $unclassified", response.body, task.aggregateId)
            return TaskOutcome.complete()
        } catch (e: RestClientException) {
            return TaskOutcome.ofApi(e)
        }
    }
}
