package example.payments;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;

/** Starts the payments service. */
@SpringBootApplication(proxyBeanMethods = false)
public class Application {
  static void main(String[] args) {
    SpringApplication.run(Application.class, args);
  }
}
