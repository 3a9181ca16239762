package dev.outrider.tenants;

/** Holds the tenant of the current thread. */
final class Tenant {
  static final ThreadLocal<String> CURRENT = new ThreadLocal<>();

  static String name() {
    String name = CURRENT.get();
    if (name == null) {
      throw new IllegalStateException("no tenant is set");
    }
    return name;
  }

  static String key(Object id) {
    return name() + ":" + id;
  }
}
