package dev.outrider.tenants;

import java.sql.Connection;
import java.sql.SQLException;
import java.util.HashMap;
import java.util.List;
import javax.sql.DataSource;
import org.springframework.jdbc.datasource.DelegatingDataSource;
import org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource;

/** Selects the current tenant's schema on the connections of one pool. */
class TenantDataSource extends AbstractRoutingDataSource {
  TenantDataSource(DataSource pool, List<String> tenants) {
    var targets = new HashMap<Object, Object>();
    tenants.forEach(tenant -> targets.put(tenant, inSchema(pool, tenant)));
    setTargetDataSources(targets);
    setDefaultTargetDataSource(inSchema(pool, "public"));
    setLenientFallback(false);
  }

  @Override
  protected Object determineCurrentLookupKey() {
    return Tenant.CURRENT.get();
  }

  private static DataSource inSchema(DataSource pool, String schema) {
    return new DelegatingDataSource(pool) {
      @Override
      public Connection getConnection() throws SQLException {
        Connection connection = super.getConnection();
        try {
          connection.setSchema(schema);
          return connection;
        } catch (SQLException e) {
          connection.close();
          throw e;
        }
      }
    };
  }
}
