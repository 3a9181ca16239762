package dev.outrider.autoconfigure;

import org.springframework.context.annotation.Condition;
import org.springframework.context.annotation.ConditionContext;
import org.springframework.core.env.Environment;
import org.springframework.core.type.AnnotatedTypeMetadata;

/** Matches if the application has added the embedded package, or asks for a child process. */
class EmbeddedCondition implements Condition {
  private static final String ENABLED = "outrider.embedded.enabled";

  static boolean isAvailable(Environment environment) {
    return EmbeddedCondition.class.getResource("/dev/outrider/binary/embedded") != null
        || environment.containsProperty("outrider.embedded.binary")
        || environment.getProperty(ENABLED, Boolean.class, false);
  }

  static boolean isEnabled(Environment environment) {
    return environment.getProperty(ENABLED, Boolean.class, isAvailable(environment));
  }

  static boolean isTurnedOff(Environment environment) {
    return !environment.getProperty(ENABLED, Boolean.class, true);
  }

  @Override
  public boolean matches(ConditionContext context, AnnotatedTypeMetadata metadata) {
    return isEnabled(context.getEnvironment());
  }

  /** Matches if a separate worker's tasks are served by the listener instead of Spring MVC. */
  static class ListenInstead implements Condition {
    @Override
    public boolean matches(ConditionContext context, AnnotatedTypeMetadata metadata) {
      return !isEnabled(context.getEnvironment())
          && !context.getEnvironment().getProperty("outrider.tasks.listen", "").isEmpty();
    }
  }
}
