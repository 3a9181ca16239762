package dev.outrider.task;

import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.MessageDigest;
import java.security.PublicKey;
import java.security.Signature;
import java.security.SignatureException;
import java.security.spec.X509EncodedKeySpec;
import java.util.Base64;
import java.util.HexFormat;
import java.util.List;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;

/** A Standard Webhooks secret or public key. */
sealed interface VerificationKey {
  /** Returns the version that precedes this key's signatures in a header. */
  String version();

  /** Reports whether one of the signatures covers the prefix followed by the body. */
  boolean matchesAny(List<byte[]> signatures, byte[] prefix, byte[] body)
      throws GeneralSecurityException;

  /** Parses a key. Error messages do not quote it. */
  static VerificationKey parse(String secret) {
    if (secret.startsWith("whsk_")) {
      throw new IllegalArgumentException("whsk_ is the sender's private key; use its whpk_ key");
    }
    if (!secret.matches("wh(sec|pk)_[A-Za-z0-9+/]+={0,2}")) {
      throw new IllegalArgumentException("a secret must be whsec_ or whpk_ followed by base64");
    }
    byte[] key = Base64.getDecoder().decode(secret.substring(secret.indexOf('_') + 1));
    return secret.startsWith("whsec_") ? new Hmac(key) : new Ed25519(key);
  }

  /** A shared secret for HMAC-SHA256. */
  final class Hmac implements VerificationKey {
    private final SecretKeySpec key;

    Hmac(byte[] bytes) {
      if (bytes.length < 24 || bytes.length > 64) {
        throw new IllegalArgumentException(
            "a whsec_ secret has " + bytes.length + " bytes; expected 24 to 64");
      }
      key = new SecretKeySpec(bytes, "HmacSHA256");
    }

    @Override
    public String version() {
      return "v1";
    }

    @Override
    public boolean matchesAny(List<byte[]> signatures, byte[] prefix, byte[] body)
        throws GeneralSecurityException {
      Mac mac = Mac.getInstance(key.getAlgorithm());
      mac.init(key);
      mac.update(prefix);
      byte[] expected = mac.doFinal(body);
      return signatures.stream().anyMatch(signature -> MessageDigest.isEqual(expected, signature));
    }
  }

  /** A public key for Ed25519. */
  final class Ed25519 implements VerificationKey {
    /** The X.509 encoding of a key, up to the key's own bytes (RFC 8410). */
    private static final String X509_PREFIX = "302a300506032b6570032100";

    private final PublicKey key;

    Ed25519(byte[] bytes) {
      if (bytes.length != 32) {
        throw new IllegalArgumentException(
            "a whpk_ key has " + bytes.length + " bytes; expected 32");
      }
      byte[] encoded = HexFormat.of().parseHex(X509_PREFIX + HexFormat.of().formatHex(bytes));
      try {
        key = KeyFactory.getInstance("Ed25519").generatePublic(new X509EncodedKeySpec(encoded));
        Signature.getInstance("Ed25519").initVerify(key); // rejects a point that is off the curve
      } catch (GeneralSecurityException e) {
        throw new IllegalArgumentException("a whpk_ key is not an Ed25519 public key", e);
      }
    }

    @Override
    public String version() {
      return "v1a";
    }

    @Override
    public boolean matchesAny(List<byte[]> signatures, byte[] prefix, byte[] body)
        throws GeneralSecurityException {
      for (byte[] signature : signatures) {
        if (matches(signature, prefix, body)) {
          return true;
        }
      }
      return false;
    }

    private boolean matches(byte[] signature, byte[] prefix, byte[] body)
        throws GeneralSecurityException {
      Signature verifier = Signature.getInstance("Ed25519");
      verifier.initVerify(key);
      verifier.update(prefix);
      verifier.update(body);
      try {
        return signature.length == 64 && verifier.verify(signature);
      } catch (SignatureException malformed) {
        return false;
      }
    }
  }
}
