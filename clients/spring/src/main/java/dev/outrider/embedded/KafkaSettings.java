package dev.outrider.embedded;

import java.security.GeneralSecurityException;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import java.util.stream.Collectors;
import org.apache.kafka.common.config.types.Password;
import org.jspecify.annotations.Nullable;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.boot.ssl.SslBundle;
import org.springframework.boot.ssl.SslStoreBundle;
import org.springframework.boot.ssl.pem.PemSslStoreBundle;
import org.springframework.boot.ssl.pem.PemSslStoreDetails;
import org.springframework.kafka.core.ProducerFactory;

/** Reads the configuration of the application's producer. Is loaded only with Spring Kafka. */
final class KafkaSettings {
  private KafkaSettings() {}

  /** Returns the member kafka of the child's settings. */
  static Map<String, Object> describe(BeanFactory beans) {
    ProducerFactory<?, ?> factory = beans.getBeanProvider(ProducerFactory.class).getIfUnique();
    if (factory == null) {
      return Map.of("problem", "the application has no Kafka ProducerFactory, or no primary one");
    }
    try {
      var given = new HashMap<>(factory.getConfigurationProperties());
      if (factory.getKeySerializer() != null) {
        given.put("key.serializer", factory.getKeySerializer().getClass());
      }
      var properties = new HashMap<String, String>();
      given.forEach((name, value) -> properties.put(name, text(value)));
      var certificates = new Certificates();
      if (given.get(SslBundle.class.getName()) instanceof SslBundle bundle) {
        properties.remove("ssl.engine.factory.class");
        addBundle(bundle, properties, certificates);
      } else if (properties.getOrDefault("security.protocol", "").matches("(?i).*SSL")) {
        addStores(properties, certificates);
      }
      return Map.of("properties", properties, "tls", certificates.toMap());
    } catch (GeneralSecurityException | RuntimeException e) {
      return Map.of("problem", "cannot use the application's Kafka settings: " + e.getMessage());
    }
  }

  private static String text(@Nullable Object value) {
    if (value instanceof Collection<?> items) {
      return items.stream().map(KafkaSettings::text).collect(Collectors.joining(","));
    }
    if (value instanceof Password password) {
      return password.value();
    }
    return value instanceof Class<?> type ? type.getName() : value == null ? "" : value.toString();
  }

  private static void addBundle(
      SslBundle bundle, Map<String, String> properties, Certificates certificates)
      throws GeneralSecurityException {
    SslStoreBundle stores = bundle.getStores();
    certificates.trust(stores.getTrustStore());
    if (stores.getKeyStore() != null) {
      String password = bundle.getKey().getPassword();
      certificates.key(stores.getKeyStore(), bundle.getKey().getAlias(),
          password == null ? stores.getKeyStorePassword() : password);
    }
    if (bundle.getOptions().getCiphers() != null) {
      properties.put("ssl.cipher.suites", String.join(",", bundle.getOptions().getCiphers()));
    }
    if (bundle.getOptions().getEnabledProtocols() != null) {
      properties.put(
          "ssl.enabled.protocols", String.join(",", bundle.getOptions().getEnabledProtocols()));
    }
  }

  private static void addStores(Map<String, String> p, Certificates certificates)
      throws GeneralSecurityException {
    String trust = p.get("ssl.truststore.location");
    if ("PEM".equalsIgnoreCase(p.get("ssl.truststore.type"))) {
      var details = PemSslStoreDetails.forCertificate(
          p.getOrDefault("ssl.truststore.certificates", trust));
      certificates.trust(new PemSslStoreBundle(null, details).getTrustStore());
    } else {
      certificates.trust("ssl.truststore.location", trust, p.get("ssl.truststore.type"),
          p.get("ssl.truststore.password"));
    }
    String key = p.get("ssl.keystore.location");
    if ("PEM".equalsIgnoreCase(p.get("ssl.keystore.type"))) {
      var details = PemSslStoreDetails
          .forCertificate(p.getOrDefault("ssl.keystore.certificate.chain", key))
          .withPrivateKey(p.getOrDefault("ssl.keystore.key", key))
          .withPrivateKeyPassword(p.get("ssl.key.password"));
      if (details.certificates() != null) {
        certificates.key(new PemSslStoreBundle(details, null).getKeyStore(), null, null);
      }
    } else {
      certificates.key("ssl.keystore.location", key, p.get("ssl.keystore.type"),
          p.get("ssl.keystore.password"), p.get("ssl.key.password"));
    }
    certificates.orJvmDefaults(true, false);
  }
}
