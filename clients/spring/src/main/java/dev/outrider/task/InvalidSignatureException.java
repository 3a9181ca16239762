package dev.outrider.task;

import org.springframework.http.HttpStatus;
import org.springframework.web.bind.annotation.ResponseStatus;

/** Reports a request that is unsigned, stale or wrongly signed. A controller responds with 401. */
@ResponseStatus(HttpStatus.UNAUTHORIZED)
public final class InvalidSignatureException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  /** Why the request was refused. */
  public enum Reason {
    /** The signature, the ID or the timestamp is missing. */
    UNSIGNED,
    /** The timestamp is not within five minutes of this server's clock. */
    STALE,
    /** No signature matches a secret. */
    MISMATCH
  }

  private final Reason reason;

  InvalidSignatureException(Reason reason, String message) {
    super(message);
    this.reason = reason;
  }

  /** Returns why the request was refused. */
  public Reason reason() {
    return reason;
  }
}
