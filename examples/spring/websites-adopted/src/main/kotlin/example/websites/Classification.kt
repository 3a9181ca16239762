package example.websites

import dev.outrider.task.TaskContext
import dev.outrider.task.TaskHandler
import org.springframework.beans.factory.annotation.Value
import org.springframework.jdbc.core.JdbcTemplate
import org.springframework.stereotype.Service
import org.springframework.web.client.RestClient
import org.springframework.web.client.body

@Service
class Classification(
    private val jdbc: JdbcTemplate,
    client: RestClient.Builder,
    @Value("\${classifier.url}") url: String,
) {
    private val api = client.baseUrl(url).build()

    /** The table has no type and no payload. Its column website_id is the aggregate ID. */
    @TaskHandler
    fun classify(task: TaskContext) {
        val unclassified = "id = uuid_to_bin(?) and category is null"
        val urls = jdbc.queryForList("select url from websites where $unclassified", String::class.java, task.aggregateId)
        val url = urls.singleOrNull() ?: return
        val request = api.post().header("Idempotency-Key", task.id).body(url)
        jdbc.update("update websites set category = ? where $unclassified", request.retrieve().body<String>(), task.aggregateId)
    }
}
