package dev.outrider.embedded;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.Key;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collection;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;
import org.jspecify.annotations.Nullable;
import org.springframework.boot.ssl.jks.JksSslStoreBundle;
import org.springframework.boot.ssl.jks.JksSslStoreDetails;

/** Converts the JVM's key stores to PEM. An error names the setting. */
final class Certificates {
  private interface Step {
    void run() throws GeneralSecurityException, IOException;
  }

  private String ca = "";
  private String chain = "";
  private String privateKey = "";

  Map<String, String> toMap() {
    return Map.of("ca", ca, "cert", chain, "key", privateKey);
  }

  /** Reads a trust store, unless its location is null. */
  Certificates trust(
      String setting, @Nullable String location, @Nullable String type, @Nullable String password) {
    return location == null ? this : convert(setting, () -> trust(load(location, type, password)));
  }

  /** Trusts the certificates of a store, or with null those that the JVM trusts. */
  void trust(@Nullable KeyStore store) throws GeneralSecurityException {
    var factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
    factory.init(store);
    ca = pem(List.of(((X509TrustManager) factory.getTrustManagers()[0]).getAcceptedIssuers()));
    if (ca.isEmpty()) { // the child would use the system's certificates
      throw new GeneralSecurityException("it has no certificate, or its password is missing");
    }
  }

  /** Reads a key store, unless its location is null. */
  Certificates key(
      String setting, @Nullable String location, @Nullable String type, @Nullable String password,
      @Nullable String keyPassword) {
    return location == null ? this : convert(setting, () ->
        key(load(location, type, password), null, keyPassword == null ? password : keyPassword));
  }

  /** Uses the key with an alias, or else the only one. */
  void key(KeyStore store, @Nullable String alias, @Nullable String password)
      throws GeneralSecurityException {
    var aliases = new ArrayList<String>();
    for (String name : alias == null ? Collections.list(store.aliases()) : List.of(alias)) {
      if (store.isKeyEntry(name)) {
        aliases.add(name);
      }
    }
    if (aliases.size() > 1) {
      throw new GeneralSecurityException("it has several keys: " + aliases);
    }
    for (String name : aliases) {
      Key key = store.getKey(name, password == null ? new char[0] : password.toCharArray());
      if (key.getEncoded() == null) {
        throw new GeneralSecurityException("its key cannot be exported");
      }
      privateKey = pem("PRIVATE KEY", key.getEncoded());
      chain = pem(List.of(store.getCertificateChain(name)));
    }
  }

  /** Reads the PKCS #8 file of PostgreSQL's driver. */
  void derKey(String certificate, String key) {
    convert("sslcert and sslkey", () -> {
      byte[] bytes = Files.readAllBytes(Path.of(key));
      String text = new String(bytes, StandardCharsets.ISO_8859_1);
      privateKey = text.contains("-----BEGIN") ? text : pem("PRIVATE KEY", bytes);
      try (InputStream in = Files.newInputStream(Path.of(certificate))) {
        chain = pem(CertificateFactory.getInstance("X.509").generateCertificates(in));
      }
    });
  }

  /** Falls back on the stores that the system properties javax.net.ssl.* select. */
  Certificates orJvmDefaults(boolean trust, boolean key) {
    if (trust && ca.isEmpty()) {
      convert("the JVM's trust store", () -> trust(null));
    }
    String name = "javax.net.ssl.keyStore";
    return !key || !privateKey.isEmpty() ? this : key(name, System.getProperty(name),
        System.getProperty(name + "Type"), System.getProperty(name + "Password"), null);
  }

  private Certificates convert(String setting, Step step) {
    try {
      step.run();
      return this;
    } catch (GeneralSecurityException | IOException | RuntimeException e) {
      throw new IllegalStateException("cannot convert " + setting + ": " + e.getMessage(), e);
    }
  }

  private static KeyStore load(String location, @Nullable String type, @Nullable String password) {
    return new JksSslStoreBundle(new JksSslStoreDetails(type, null, location, password), null)
        .getKeyStore();
  }

  private static String pem(Collection<? extends Certificate> certificates)
      throws GeneralSecurityException {
    var text = new StringBuilder();
    for (Certificate certificate : certificates) {
      text.append(pem("CERTIFICATE", certificate.getEncoded()));
    }
    return text.toString();
  }

  private static String pem(String kind, byte[] bytes) {
    String lines = Base64.getMimeEncoder(64, new byte[] {'\n'}).encodeToString(bytes);
    return "-----BEGIN " + kind + "-----\n" + lines + "\n-----END " + kind + "-----\n";
  }
}
