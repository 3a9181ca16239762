package example.poller;

import java.util.List;
import org.springframework.data.jpa.repository.JpaRepository;

interface Outbox extends JpaRepository<OutboxMessage, Long> {
  List<OutboxMessage> findTop100ByStatusAndChannelOrderById(String status, String channel);
}
