package dev.outrider.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import com.zaxxer.hikari.HikariDataSource;
import dev.outrider.TestDatabase;
import dev.outrider.TestDatabase.Server;
import java.io.OutputStream;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.common.TopicPartition;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.beans.factory.support.StaticListableBeanFactory;
import org.springframework.boot.ssl.SslBundle;
import org.springframework.boot.ssl.SslBundleKey;
import org.springframework.boot.ssl.SslStoreBundle;
import org.springframework.boot.ssl.pem.PemContent;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.ProducerFactory;

/** The child connects to real servers with the application's key stores. */
class TlsTest extends Applications {
  private static final String PASSWORD = "changeit";
  private final Path certificates = Path.of(TestDatabase.environment("OUTRIDER_TEST_MYSQL_CERTS"));

  private static KeyStore trustStore(String type, Path pem) throws Exception {
    var store = KeyStore.getInstance(type);
    store.load(null, null);
    store.setCertificateEntry("ca", PemContent.load(pem).getCertificates().get(0));
    return store;
  }

  private KeyStore keyStore(String type, String... names) throws Exception {
    var store = KeyStore.getInstance(type);
    store.load(null, null);
    for (String name : names) {
      store.setKeyEntry(name, PemContent.load(certificates.resolve(name + "-key.pem")).getPrivateKey(), PASSWORD.toCharArray(),
          PemContent.load(certificates.resolve(name + ".pem")).getCertificates().toArray(Certificate[]::new));
    }
    return store;
  }

  private String save(KeyStore store) throws Exception {
    Path file = Files.createTempFile(directory, "store", "");
    try (OutputStream out = Files.newOutputStream(file)) {
      store.store(out, PASSWORD.toCharArray());
    }
    return file.toString();
  }

  @ParameterizedTest
  @CsvSource({
      "MYSQL, JKS, sslMode=VERIFY_IDENTITY&trustCertificateKeyStoreUrl=file:%s&trustCertificateKeyStorePassword=changeit"
          + "&clientCertificateKeyStoreUrl=file:%s&clientCertificateKeyStorePassword=changeit",
      "MARIADB, PKCS12, sslMode=verify-full&trustStore=%s&trustStorePassword=changeit&keyStore=%s&keyStorePassword=changeit"})
  void logsInWithAClientCertificate(Server server, String type, String parameters) throws Exception {
    String user = "u" + UUID.randomUUID().toString().substring(0, 8);
    try (var db = TestDatabase.empty(server); var pool = new HikariDataSource()) {
      db.jdbc().execute("create user " + user + " require x509");
      try {
        db.jdbc().execute("grant all on " + db.name() + ".* to " + user);
        pool.setJdbcUrl(db.jdbcUrl().replace("127.0.0.1", "localhost").replaceFirst("\\?.*", "?user=" + user + "&")
            + parameters.formatted(save(trustStore(type, certificates.resolve("ca.pem"))), save(keyStore(type, "client"))));
        pool.setMinimumIdle(0);
        application(pool).withBean(Jobs.class).run(context -> until(() -> context.getBean(Jobs.class).done.contains("tick")));

        // The server's certificate does not have this address.
        application(pool, "outrider.embedded.url=" + pool.getJdbcUrl().replace("localhost", "127.0.0.1")).withBean(Jobs.class)
            .run(context -> assertThat(context).getFailure().cause().hasMessageContaining("certificate"));
        assertNoConvertedKeyRemains();
      } finally {
        db.jdbc().execute("drop user " + user);
      }
    }
  }

  /** Only the test's own stores and the launcher outlast the application. */
  private void assertNoConvertedKeyRemains() throws Exception {
    try (var files = Files.walk(directory)) {
      assertThat(files.filter(file -> !Files.isDirectory(file)).map(file -> file.getFileName().toString()))
          .allMatch(name -> name.startsWith("store") || name.equals("outriderctl-application"));
    }
  }

  private static Map<String, Object> withBundle(SslBundle bundle) {
    return Map.of(SslBundle.class.getName(), bundle, "ssl.engine.factory.class", "SslBundleSslEngineFactory");
  }

  private static Map<String, Object> describe(Map<String, Object> producer) {
    return KafkaSettings.describe(new StaticListableBeanFactory(Map.of("factory", new DefaultKafkaProducerFactory<>(producer))));
  }

  @Test
  void convertsEachFormOfAKafkaClientKey() throws Exception {
    String certificate = Files.readString(certificates.resolve("client.pem"));
    String key = Files.readString(certificates.resolve("client-key.pem"));
    var twoKeys = SslStoreBundle.of(keyStore("JKS", "client", "server"), PASSWORD, null);
    for (var producer : List.<Map<String, Object>>of(
        Map.of("security.protocol", "SSL", "ssl.keystore.location", save(keyStore("JKS", "client")), "ssl.keystore.password", PASSWORD),
        Map.of("security.protocol", "SSL", "ssl.keystore.location", save(keyStore("PKCS12", "client")), "ssl.keystore.password", PASSWORD,
            "ssl.keystore.type", "PKCS12"),
        Map.of("security.protocol", "SSL", "ssl.keystore.type", "PEM", "ssl.keystore.certificate.chain", certificate, "ssl.keystore.key", key),
        withBundle(SslBundle.of(twoKeys, SslBundleKey.of(null, "client"))))) {
      assertThat(describe(producer)).extractingByKey("tls").extracting("cert", "key").containsExactly(certificate, key);
    }
    assertThat(describe(withBundle(SslBundle.of(twoKeys))).get("problem")).asString().contains("several keys");
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void sendsEarlierEventsToKafka(boolean bundle) throws Exception {
    URI broker = URI.create(TestDatabase.environment("OUTRIDER_TEST_KAFKA_TLS"));
    KeyStore trusted = trustStore("JKS", Path.of(broker.getQuery().substring("ca=".length())));
    var producer = new HashMap<String, Object>(Map.of("bootstrap.servers", List.of(broker.getHost() + ":" + broker.getPort()),
        "security.protocol", "SASL_SSL", "sasl.mechanism", "SCRAM-SHA-256",
        "sasl.jaas.config", "org.apache.kafka.common.security.scram.ScramLoginModule required"
            + " username=\"%s\" password=\"%s\";".formatted((Object[]) broker.getUserInfo().split(":"))));
    producer.putAll(bundle
        ? withBundle(SslBundle.of(SslStoreBundle.of(null, null, trusted)))
        : Map.of("ssl.truststore.location", save(trusted), "ssl.truststore.password", PASSWORD));
    var partition = new TopicPartition("embedded-" + UUID.randomUUID(), 0);
    try (var db = TestDatabase.empty(Server.POSTGRES);
        var admin = Admin.create(Map.<String, Object>of("bootstrap.servers", TestDatabase.environment("OUTRIDER_TEST_KAFKA")))) {
      admin.createTopics(List.of(new NewTopic(partition.topic(), 1, (short) 1))).all().get();
      db.migrate();
      db.jdbc().update("insert into outbox_events (aggregate_type, aggregate_id, event_type) values ('order', '1', 'Placed')");
      application(db.dataSource(), "outrider.destinations.orders.to=" + partition.topic())
          .withBean(ProducerFactory.class, () -> new DefaultKafkaProducerFactory<>(producer))
          .run(context -> until(() -> admin.listOffsets(Map.of(partition, OffsetSpec.latest())).all().get().get(partition).offset() == 1));
      admin.deleteTopics(List.of(partition.topic())).all().get();
      assertNoConvertedKeyRemains();
    }
  }
}
