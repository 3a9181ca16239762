package example.modulith;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;

/** A shop whose events Spring Modulith externalizes to Kafka. */
@SpringBootApplication
public class Application {
  /** Starts the shop. */
  public static void main(String[] args) {
    SpringApplication.run(Application.class, args);
  }
}
