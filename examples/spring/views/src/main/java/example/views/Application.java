package example.views;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;

/** Starts the service that keeps a view of its orders. */
@SpringBootApplication(proxyBeanMethods = false)
public class Application {
  static void main(String[] args) {
    SpringApplication.run(Application.class, args);
  }
}
