package dev.outrider.embedded;

import com.zaxxer.hikari.HikariConfigMXBean;
import com.zaxxer.hikari.HikariDataSource;
import dev.outrider.jdbc.Routes;
import java.util.HashMap;
import java.util.Objects;
import java.util.Properties;
import javax.sql.DataSource;
import org.apache.tomcat.jdbc.pool.DataSourceProxy;
import org.apache.tomcat.jdbc.pool.PoolConfiguration;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.jdbc.DataSourceBuilder;
import org.springframework.boot.jdbc.DataSourceUnwrapper;
import org.springframework.jdbc.datasource.AbstractDriverBasedDataSource;
import org.springframework.jdbc.datasource.DelegatingDataSource;
import org.springframework.jdbc.datasource.SimpleDriverDataSource;
import org.springframework.util.ClassUtils;
import org.springframework.util.StringUtils;

/**
 * What a data source passes to its driver.
 *
 * @param hidesProperties whether only the URL and the login can be read
 * @param size the maximum number of connections, or 0 if that is unknown or unlimited
 */
record Pool(DriverArguments arguments, boolean hidesProperties, int size) {
  /** Reads a data source without connecting. It returns null if it finds no URL. */
  static @Nullable Pool of(DataSource given) {
    DataSource dataSource = Routes.target(given);
    if (dataSource instanceof DelegatingDataSource proxy && proxy.getTargetDataSource() != null) {
      return of(proxy.getTargetDataSource());
    }
    Pool pool = null;
    if (dataSource instanceof AbstractDriverBasedDataSource plain) {
      pool = of(plain.getUrl(), plain.getUsername(), plain.getPassword(),
          plain.getConnectionProperties());
    }
    if (pool == null && ClassUtils.isPresent("com.zaxxer.hikari.HikariDataSource", null)) {
      pool = Hikari.of(dataSource);
    }
    if (pool == null && ClassUtils.isPresent("org.apache.tomcat.jdbc.pool.DataSourceProxy", null)) {
      pool = Tomcat.of(dataSource);
    }
    return pool == null ? ofOther(dataSource) : pool;
  }

  private static @Nullable Pool of(
      @Nullable String url, @Nullable String user, @Nullable String password,
      @Nullable Properties given) {
    var properties = new HashMap<String, String>();
    if (given != null) {
      given.forEach((name, value) -> properties.put(name.toString(), value.toString()));
    }
    if (StringUtils.hasLength(user)) {
      properties.put("user", user);
    }
    if (StringUtils.hasLength(password)) {
      properties.put("password", password);
    }
    return url == null ? null : new Pool(new DriverArguments(url, "", properties), false, 0);
  }

  private static @Nullable Pool ofOther(DataSource dataSource) {
    try {
      var copy = DataSourceBuilder.derivedFrom(dataSource).type(SimpleDriverDataSource.class);
      SimpleDriverDataSource plain = copy.build();
      Pool pool = of(plain.getUrl(), plain.getUsername(), plain.getPassword(), null);
      return new Pool(Objects.requireNonNull(pool).arguments(), true, 0);
    } catch (RuntimeException e) {
      return null;
    }
  }

  private static @Nullable Pool limited(@Nullable Pool pool, int size) {
    return pool == null ? null : new Pool(pool.arguments, pool.hidesProperties, size);
  }

  /** Is loaded only if HikariCP is present. */
  private static final class Hikari {
    static @Nullable Pool of(DataSource dataSource) {
      HikariDataSource pool =
          DataSourceUnwrapper.unwrap(dataSource, HikariConfigMXBean.class, HikariDataSource.class);
      if (pool == null) {
        return null;
      }
      Pool target = pool.getDataSource() != null
          ? Pool.of(pool.getDataSource())
          : Pool.of(pool.getJdbcUrl(), pool.getUsername(), pool.getPassword(),
              pool.getDataSourceProperties());
      return limited(target, pool.getMaximumPoolSize());
    }
  }

  /** Is loaded only if Tomcat's pool is present. */
  private static final class Tomcat {
    static @Nullable Pool of(DataSource dataSource) {
      DataSourceProxy proxy =
          DataSourceUnwrapper.unwrap(dataSource, PoolConfiguration.class, DataSourceProxy.class);
      if (proxy == null) {
        return null;
      }
      PoolConfiguration pool = proxy.getPoolProperties(); // the proxy hides the password
      Pool target = pool.getDataSource() instanceof DataSource inner
          ? Pool.of(inner)
          : Pool.of(pool.getUrl(), pool.getUsername(), pool.getPassword(), pool.getDbProperties());
      return limited(target, pool.getMaxActive());
    }
  }
}
