package dev.outrider.autoconfigure;

import dev.outrider.jdbc.PayloadColumn;
import dev.outrider.migration.MigrationSet;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.util.unit.DataSize;

/** The settings for the Outrider tables and for enqueueing. */
@ConfigurationProperties("outrider")
public class OutriderProperties {
  /** PostgreSQL schema or MySQL database of the Outrider tables. Default: the connection's. */
  private @Nullable String schema;

  /** Type of the payload column on PostgreSQL, as chosen when the tables were created. */
  private PayloadColumn payloadColumn = PayloadColumn.BYTEA;

  /** Whether to flush JPA changes before an ordered event, so that row locks order the events. */
  private boolean flushJpa = true;

  /** Jackson version that converts payloads: 2 or 3. Required if both have a mapper bean. */
  private @Nullable Integer jacksonVersion;

  private final Limits limits = new Limits();

  private final Migrations migrations = new Migrations();

  public @Nullable String getSchema() {
    return schema;
  }

  public void setSchema(@Nullable String schema) {
    this.schema = schema;
  }

  public PayloadColumn getPayloadColumn() {
    return payloadColumn;
  }

  public void setPayloadColumn(PayloadColumn payloadColumn) {
    this.payloadColumn = payloadColumn;
  }

  public boolean isFlushJpa() {
    return flushJpa;
  }

  public void setFlushJpa(boolean flushJpa) {
    this.flushJpa = flushJpa;
  }

  public @Nullable Integer getJacksonVersion() {
    return jacksonVersion;
  }

  public void setJacksonVersion(@Nullable Integer jacksonVersion) {
    this.jacksonVersion = jacksonVersion;
  }

  public Limits getLimits() {
    return limits;
  }

  public Migrations getMigrations() {
    return migrations;
  }

  /** The limits for events and tasks. */
  public static class Limits {
    /** Maximum size of a payload, or -1 for no limit. */
    private DataSize maxPayload = DataSize.ofMegabytes(1);

    /** Maximum bytes of a key or aggregate ID, up to 2048. */
    private int maxKey = 512;

    /** Maximum bytes of a type, aggregate type or content type, or -1 for no limit. */
    private int maxType = 255;

    /** Maximum number of headers, or -1 for no limit. */
    private int maxHeaders = 64;

    /** Maximum total size of header names and values, or -1 for no limit. */
    private DataSize maxHeaderBytes = DataSize.ofKilobytes(16);

    public DataSize getMaxPayload() {
      return maxPayload;
    }

    public void setMaxPayload(DataSize maxPayload) {
      this.maxPayload = maxPayload;
    }

    public int getMaxKey() {
      return maxKey;
    }

    public void setMaxKey(int maxKey) {
      this.maxKey = maxKey;
    }

    public int getMaxType() {
      return maxType;
    }

    public void setMaxType(int maxType) {
      this.maxType = maxType;
    }

    public int getMaxHeaders() {
      return maxHeaders;
    }

    public void setMaxHeaders(int maxHeaders) {
      this.maxHeaders = maxHeaders;
    }

    public DataSize getMaxHeaderBytes() {
      return maxHeaderBytes;
    }

    public void setMaxHeaderBytes(DataSize maxHeaderBytes) {
      this.maxHeaderBytes = maxHeaderBytes;
    }
  }

  /** The settings for the bundled migrations. */
  public static class Migrations {
    /** Whether to migrate the Outrider tables at startup. */
    private boolean enabled = false;

    /** Table sets to migrate. Default: stream, tasks, inbox and ops. */
    private Set<MigrationSet> sets =
        EnumSet.of(MigrationSet.STREAM, MigrationSet.TASKS, MigrationSet.INBOX, MigrationSet.OPS);

    /** Last version to apply to each set. A version below the required one is raised to it. */
    private final Map<MigrationSet, Integer> versions = new EnumMap<>(MigrationSet.class);

    public Map<MigrationSet, Integer> getVersions() {
      return versions;
    }

    public Set<MigrationSet> getSets() {
      return sets;
    }

    public void setSets(Set<MigrationSet> sets) {
      this.sets = sets;
    }

    public boolean isEnabled() {
      return enabled;
    }

    public void setEnabled(boolean enabled) {
      this.enabled = enabled;
    }
  }
}
