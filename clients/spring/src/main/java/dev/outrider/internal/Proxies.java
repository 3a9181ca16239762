package dev.outrider.internal;

import org.hibernate.Hibernate;
import org.springframework.util.ClassUtils;

/** Removes Hibernate's proxies, which have a generated class, extra properties and empty fields. */
public final class Proxies {
  private static final boolean HIBERNATE =
      ClassUtils.isPresent("org.hibernate.Hibernate", Proxies.class.getClassLoader());

  private Proxies() {}

  /** Returns the entity of a proxy, which may load it, and any other value unchanged. */
  public static Object unwrap(Object value) {
    return HIBERNATE ? Hibernate.unproxy(value) : value;
  }
}
