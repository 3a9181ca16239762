package dev.outrider.task;

import static org.assertj.core.api.Assertions.assertThat;

import dev.outrider.PayloadCodec;
import dev.outrider.autoconfigure.OutriderTaskAutoConfiguration;
import dev.outrider.json.PayloadCodecs;
import java.util.Map;
import java.util.concurrent.Future;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.boot.autoconfigure.AutoConfigurations;
import org.springframework.boot.test.context.runner.WebApplicationContextRunner;
import org.springframework.mock.web.MockFilterChain;
import org.springframework.mock.web.MockHttpServletRequest;
import org.springframework.mock.web.MockHttpServletResponse;
import org.springframework.scheduling.annotation.Async;

class TaskStartupTest {
  private final WebApplicationContextRunner runner = new WebApplicationContextRunner()
      .withBean(PayloadCodec.class, PayloadCodecs::standalone)
      .withConfiguration(AutoConfigurations.of(OutriderTaskAutoConfiguration.class));

  record Mail(String to) {}

  static class Mailer {
    @TaskHandler
    final void send(Mail mail) {}
  }

  static Stream<Arguments> invalidHandlers() {
    var proxy = new ProxyFactory(new Mailer());
    proxy.setProxyTargetClass(true);
    return Stream.of(
        Arguments.of("must not be final", proxy.getProxy()),
        Arguments.of("\"Mail\" has two handlers", new Mailer() {
          @TaskHandler("Mail")
          void again() {}
        }),
        Arguments.of("needs a task type", new Object() {
          @TaskHandler
          void run(Map<String, String> payload) {}
        }),
        Arguments.of("only a payload and a TaskContext", new Object() {
          @TaskHandler
          void run(Mail mail, String other) {}
        }),
        Arguments.of("must return void", new Object() {
          @TaskHandler
          Future<Void> run(Mail mail) {
            return null;
          }
        }),
        Arguments.of("must not be @Async", new Object() {
          @Async
          @TaskHandler
          void run(Mail mail) {}
        }),
        Arguments.of("header cannot carry", new Object() {
          @TaskHandler("Mail ")
          void run() {}
        }));
  }

  @ParameterizedTest(name = "{0}")
  @MethodSource("invalidHandlers")
  void refusesInvalidHandlers(String message, Object bean) {
    runner.withBean("handler", Object.class, () -> bean)
        .run(context -> assertThat(context).getFailure().hasMessageContaining(message));
  }

  @Test
  void requiresSecret() {
    runner.withBean(Mailer.class).run(context ->
        assertThat(context).getFailure().hasMessageContaining("set outrider.tasks.secrets"));
  }

  @Test
  void followsTheServletPath() {
    runner.withPropertyValues("spring.mvc.servlet.path=/api/", "outrider.tasks.path=/jobs")
        .run(context ->
            assertThat(context.getBean(TaskEndpoint.class).path()).isEqualTo("/api/jobs"));
  }

  @Test
  void servesNothingWithoutHandlersAndSecrets() {
    runner.run(context -> {
      var chain = new MockFilterChain();
      context.getBean(TaskEndpoint.class).doFilter(
          new MockHttpServletRequest("POST", "/outrider/tasks"),
          new MockHttpServletResponse(),
          chain);
      assertThat(chain.getRequest()).isNotNull();
    });
  }
}
