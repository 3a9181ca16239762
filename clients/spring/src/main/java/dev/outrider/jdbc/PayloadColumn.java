package dev.outrider.jdbc;

/** The type of the payload column on PostgreSQL. */
public enum PayloadColumn {
  /** Accepts any bytes. MySQL always uses a binary column. */
  BYTEA,
  /** Accepts only JSON. */
  JSON
}
