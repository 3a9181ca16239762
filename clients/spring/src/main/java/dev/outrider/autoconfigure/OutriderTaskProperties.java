package dev.outrider.autoconfigure;

import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.util.unit.DataSize;

/** The settings for the endpoint that serves tasks. */
@ConfigurationProperties("outrider.tasks")
public class OutriderTaskProperties {
  /** Path of the endpoint. It follows the context path and spring.mvc.servlet.path. */
  private String path = "/outrider/tasks";

  /** Secrets (whsec_) or public keys (whpk_) of the worker. Required if there is a handler. */
  private List<String> secrets = List.of();

  /** Maximum size of the payload that a handler or listener receives. */
  private DataSize maxBody = DataSize.ofMegabytes(1);

  /** Address (HOST:PORT) of a listener that serves tasks instead of Spring MVC. */
  private String listen = "";

  /**
   * Time that running handlers have to finish at a shutdown, before their threads are interrupted.
   * It applies in embedded mode and with a listener. Default: relay.soft_timeout of the embedded
   * file, or else 20s.
   */
  private @Nullable Duration shutdownWait;

  public String getListen() {
    return listen;
  }

  public void setListen(String listen) {
    this.listen = listen;
  }

  public String getPath() {
    return path;
  }

  public void setPath(String path) {
    this.path = path;
  }

  public List<String> getSecrets() {
    return secrets;
  }

  public void setSecrets(List<String> secrets) {
    this.secrets = secrets;
  }

  public DataSize getMaxBody() {
    return maxBody;
  }

  public void setMaxBody(DataSize maxBody) {
    this.maxBody = maxBody;
  }

  public @Nullable Duration getShutdownWait() {
    return shutdownWait;
  }

  /** Throws {@link IllegalArgumentException} for a negative duration. */
  public void setShutdownWait(@Nullable Duration shutdownWait) {
    if (shutdownWait != null && shutdownWait.isNegative()) {
      throw new IllegalArgumentException("outrider.tasks.shutdown-wait must not be negative");
    }
    this.shutdownWait = shutdownWait;
  }
}
