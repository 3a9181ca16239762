package dev.outrider;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.File;
import java.net.URL;
import java.net.URLClassLoader;
import java.util.ArrayList;
import java.util.function.UnaryOperator;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.test.util.TestPropertyValues;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.transaction.support.TransactionTemplate;

/** Starts an application in a class loader that lacks the optional libraries. */
class OptionalDependenciesTest {
  private static final String REQUIRED = "(test-)?classes|(postgresql|jspecify|HikariCP|slf4j|logback|commons-logging|micrometer-(obs|comm)"
      + "|spring-(core|jcl|beans|context|aop|expression|jdbc|tx)-|spring-boot-(\\d|autoconfigure|jdbc|sql|transaction|persistence|test-\\d)).*";

  @EnableAutoConfiguration
  public static class Application implements UnaryOperator<String> {
    public record Payload(int number) {}

    @Override
    public String apply(String url) {
      try (var context = new AnnotationConfigApplicationContext()) {
        TestPropertyValues.of("spring.datasource.url=" + url, "spring.datasource.hikari.minimum-idle=0").applyTo(context);
        context.register(Application.class);
        context.refresh();
        return context.getBean(TransactionTemplate.class).execute(status -> {
          status.setRollbackOnly();
          context.getBean(Outbox.class).publish("order", 1, "Text", "{}");
          try {
            return new String(context.getBean(PayloadCodec.class).encode(new Payload(1)), java.nio.charset.StandardCharsets.UTF_8);
          } catch (IllegalStateException e) {
            return e.getMessage();
          }
        });
      }
    }
  }

  @ParameterizedTest
  @CsvSource({"none,add spring-boot-starter-json", "jackson-(core|databind|annotations)-2.*,\"number\":1",
      "jackson-(core-3|databind-3|annotations).*,\"number\":1"})
  @SuppressWarnings("unchecked")
  void runsWith(String extra, String expected) throws Exception {
    String url = TestDatabase.shared(TestDatabase.Server.POSTGRES).jdbcUrl();
    var jars = new ArrayList<URL>();
    for (String entry : System.getProperty("java.class.path").split(File.pathSeparator)) {
      if (new File(entry).getName().matches(REQUIRED + "|" + extra)) {
        jars.add(new File(entry).toURI().toURL());
      }
    }
    ClassLoader original = Thread.currentThread().getContextClassLoader();
    try (var loader = new URLClassLoader(jars.toArray(URL[]::new), ClassLoader.getPlatformClassLoader())) {
      Thread.currentThread().setContextClassLoader(loader);
      var application = (UnaryOperator<String>) loader.loadClass(Application.class.getName()).getConstructor().newInstance();
      assertThat(application.apply(url)).contains(expected);
    } finally {
      Thread.currentThread().setContextClassLoader(original);
    }
  }
}
