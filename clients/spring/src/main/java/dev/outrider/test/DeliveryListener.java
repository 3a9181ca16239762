package dev.outrider.test;

import dev.outrider.autoconfigure.OutriderEmbeddedAutoConfiguration;
import java.util.List;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.test.context.ContextConfigurationAttributes;
import org.springframework.test.context.ContextCustomizer;
import org.springframework.test.context.ContextCustomizerFactory;
import org.springframework.test.context.MergedContextConfiguration;
import org.springframework.test.context.TestContext;
import org.springframework.test.context.TestContextAnnotationUtils;
import org.springframework.test.context.TestExecutionListener;

/**
 * Runs the child process only during a test method with {@link AutoConfigureDelivery}. The methods
 * before and after it can reset the database. Spring also keeps the contexts of other classes
 * alive, and their children would take this one's tasks.
 */
final class DeliveryListener implements TestExecutionListener {
  @Override
  public void beforeTestMethod(TestContext test) {
    AutoConfigureDelivery declared = TestContextAnnotationUtils.findMergedAnnotation(
        test.getTestClass(), AutoConfigureDelivery.class);
    if (declared != null) {
      test.getApplicationContext().getBean(Delivery.class)
          .useRealDestinations(declared.realDestinations());
    }
  }

  @Override
  public void beforeTestExecution(TestContext test) {
    if (delivers(test)) {
      test.getApplicationContext().getBean(Delivery.class).begin();
    }
  }

  @Override
  public void afterTestExecution(TestContext test) {
    if (delivers(test) && test.hasApplicationContext()) {
      test.getApplicationContext().getBean(Delivery.class).end();
    }
  }

  private static boolean delivers(TestContext test) {
    return TestContextAnnotationUtils.hasAnnotation(
        test.getTestClass(), AutoConfigureDelivery.class);
  }

  /** Marks every test's context. All instances are equal, so contexts are still shared. */
  record Marker() implements ContextCustomizerFactory, ContextCustomizer {
    @Override
    public ContextCustomizer createContextCustomizer(
        Class<?> testClass, List<ContextConfigurationAttributes> attributes) {
      return this;
    }

    @Override
    public void customizeContext(
        ConfigurableApplicationContext context, MergedContextConfiguration configuration) {
      context.getBeanFactory()
          .registerSingleton(OutriderEmbeddedAutoConfiguration.TEST_MARKER, this);
    }
  }
}
