package example.websites

import jakarta.persistence.Entity
import jakarta.persistence.GeneratedValue
import jakarta.persistence.GenerationType
import jakarta.persistence.Id
import jakarta.persistence.Table
import org.springframework.data.jpa.repository.Modifying
import org.springframework.data.jpa.repository.Query
import org.springframework.data.repository.CrudRepository
import org.springframework.transaction.annotation.Transactional

@Entity
@Table(name = "websites")
class Website(
    val url: String,
    val category: String? = null,
    @Id @GeneratedValue(strategy = GenerationType.IDENTITY) val id: Long = 0,
)

interface Websites : CrudRepository<Website, Long> {
    /** Keeps the first result if two attempts overlap. */
    @Modifying
    @Transactional
    @Query("update Website set category = :category where id = :id and category is null")
    fun setCategory(
        id: Long,
        category: String,
    )
}
