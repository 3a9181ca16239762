package example.poller;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.scheduling.annotation.EnableScheduling;

/** A shop that polls its own outbox table with Spring Data JPA. */
@SpringBootApplication
@EnableScheduling
public class Application {
  /** Starts the shop. */
  public static void main(String[] args) {
    SpringApplication.run(Application.class, args);
  }
}
