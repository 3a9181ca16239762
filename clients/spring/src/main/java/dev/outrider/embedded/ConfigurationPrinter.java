package dev.outrider.embedded;

import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.boot.context.event.ApplicationPreparedEvent;
import org.springframework.boot.context.event.ApplicationStartingEvent;
import org.springframework.boot.context.event.SpringApplicationEvent;
import org.springframework.context.ApplicationListener;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.support.GenericApplicationContext;

/**
 * Implements the argument --outrider.print-config. It prints the equivalent outrider.yaml when the
 * beans exist, and ends the JVM before any server, listener or scheduler starts.
 */
public final class ConfigurationPrinter implements ApplicationListener<SpringApplicationEvent> {
  @Override
  public void onApplicationEvent(SpringApplicationEvent event) {
    if (event.getArgs() == null || !List.of(event.getArgs()).contains("--outrider.print-config")) {
      return;
    }
    if (event instanceof ApplicationStartingEvent) {
      System.setOut(System.err); // for the banner and the log
    } else if (event instanceof ApplicationPreparedEvent prepared) {
      ConfigurableApplicationContext context = prepared.getApplicationContext();
      ((GenericApplicationContext) context).registerBean("outriderConfigurationPrinter",
          SmartInitializingSingleton.class, () -> () -> print(context));
    }
  }

  private static void print(ConfigurableApplicationContext context) {
    EmbeddedOutrider outrider = context.getBeanProvider(EmbeddedOutrider.class).getIfAvailable();
    if (outrider == null) {
      throw new IllegalStateException("--outrider.print-config requires embedded mode");
    }
    new PrintStream(new FileOutputStream(FileDescriptor.out), true, StandardCharsets.UTF_8)
        .print(outrider.configuration());
    Runtime.getRuntime().halt(0);
  }
}
