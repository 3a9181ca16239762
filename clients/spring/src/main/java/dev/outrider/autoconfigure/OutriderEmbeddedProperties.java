package dev.outrider.autoconfigure;

import java.time.Duration;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.context.properties.ConfigurationProperties;

/** The settings for the child process. */
@ConfigurationProperties(prefix = "outrider.embedded", ignoreUnknownFields = false)
public class OutriderEmbeddedProperties {
  /** Whether to run Outrider as a child process. Default: true with the embedded package. */
  private @Nullable Boolean enabled;

  /** Path of the binary to run instead of the packaged one. */
  private @Nullable String binary;

  /** Where a private directory for the binary is created. Default: java.io.tmpdir. */
  private String directory = System.getProperty("java.io.tmpdir");

  /** Configuration file with further settings, such as classpath:outrider.yaml. */
  private @Nullable String file;

  /** Address of the web console, such as 127.0.0.1:9478. Default: no console. */
  private String console = "";

  /** Whether the application's user can run commands through a launcher on this host. */
  private boolean launcher = true;

  /** JDBC URL for the child. Default: that of the data source. */
  private @Nullable String url;

  /** Database login of the child. Default: that of the data source. */
  private @Nullable String username;

  /** Password of that login. */
  private String password = "";

  /** The max_conns setting of each source, from 2 to 1000. Default: that of the source. */
  private @Nullable Integer maxConns;

  /**
   * Maximum interval at which the child polls the application's database, from 1ms to 10m.
   * Default: idle_poll of the file, or else 1s on Outrider's own tables.
   */
  private @Nullable Duration idlePoll;

  /** Time that the child has to become ready. */
  private Duration startTimeout = Duration.ofSeconds(60);

  /** Whether the application starts while the database is unreachable. */
  private boolean backgroundStart;

  public @Nullable Boolean getEnabled() {
    return enabled;
  }

  public void setEnabled(@Nullable Boolean enabled) {
    this.enabled = enabled;
  }

  public @Nullable String getBinary() {
    return binary;
  }

  public void setBinary(@Nullable String binary) {
    this.binary = binary;
  }

  public String getDirectory() {
    return directory;
  }

  public void setDirectory(String directory) {
    this.directory = directory;
  }

  public @Nullable String getFile() {
    return file;
  }

  public void setFile(@Nullable String file) {
    this.file = file;
  }

  public String getConsole() {
    return console;
  }

  public void setConsole(String console) {
    this.console = console;
  }

  public boolean isLauncher() {
    return launcher;
  }

  public void setLauncher(boolean launcher) {
    this.launcher = launcher;
  }

  public @Nullable String getUrl() {
    return url;
  }

  public void setUrl(@Nullable String url) {
    this.url = url;
  }

  public @Nullable String getUsername() {
    return username;
  }

  public void setUsername(@Nullable String username) {
    this.username = username;
  }

  public String getPassword() {
    return password;
  }

  public void setPassword(String password) {
    this.password = password;
  }

  public @Nullable Integer getMaxConns() {
    return maxConns;
  }

  public void setMaxConns(@Nullable Integer maxConns) {
    this.maxConns = maxConns;
  }

  public @Nullable Duration getIdlePoll() {
    return idlePoll;
  }

  public void setIdlePoll(@Nullable Duration idlePoll) {
    this.idlePoll = idlePoll;
  }

  public Duration getStartTimeout() {
    return startTimeout;
  }

  public void setStartTimeout(Duration startTimeout) {
    this.startTimeout = startTimeout;
  }

  public boolean isBackgroundStart() {
    return backgroundStart;
  }

  public void setBackgroundStart(boolean backgroundStart) {
    this.backgroundStart = backgroundStart;
  }
}
