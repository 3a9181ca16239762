package dev.outrider.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import dev.outrider.autoconfigure.OutriderEmbeddedAutoConfiguration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.LazyInitializationBeanFactoryPostProcessor;
import org.springframework.boot.test.context.runner.ApplicationContextRunner;

/** Sets the property by which GraalVM identifies a native image. */
class NativeImageTest extends Applications {
  private static final String IMAGE_CODE = "org.graalvm.nativeimage.imagecode=";
  private static final String REFUSAL = "does not support a GraalVM native image";

  private ApplicationContextRunner withoutDatabase(String... properties) {
    return application().withPropertyValues("outrider.migrations.enabled=false").withPropertyValues(properties)
        .withBean(OutriderEmbeddedAutoConfiguration.TEST_MARKER, Object.class, Object::new);
  }

  @Test
  void refusesBeforeAnotherBeanFails() {
    // The migrations would fail, because there is no data source.
    application().withPropertyValues(IMAGE_CODE + "runtime").run(context -> assertThat(context).getFailure().hasMessageContaining(REFUSAL));
  }

  @Test
  void refusesWithLazyInitialization() {
    withoutDatabase(IMAGE_CODE + "runtime").withInitializer(context -> context.addBeanFactoryPostProcessor(new LazyInitializationBeanFactoryPostProcessor()))
        .run(context -> assertThat(context).getFailure().hasMessageContaining(REFUSAL));
  }

  @Test
  void acceptsASeparateRelay() {
    withoutDatabase(IMAGE_CODE + "runtime", "outrider.embedded.enabled=false").run(context -> assertThat(context).hasNotFailed());
  }

  @ParameterizedTest
  @ValueSource(strings = {"spring.aot.processing=true", IMAGE_CODE + "agent"})
  void acceptsAJvm(String property) {
    withoutDatabase(property).run(context -> assertThat(context).hasSingleBean(EmbeddedOutrider.class));
  }
}
