package quorlite.jdbc.http;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.KeyManager;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;

/**
 * The paths of the PEM files for TLS. Each of them can be null.
 *
 * <p>No error message quotes a path, because the path may be the key itself, passed by mistake.
 */
public record TlsFiles(String caCert, String clientCert, String clientKey) {
    private static final Pattern PKCS8_KEY = Pattern.compile("BEGIN PRIVATE KEY-+([^-]+)-+END PRIVATE KEY");

    /** Reads the files. Each new connection does so, and therefore uses renewed certificates. */
    public SSLContext load() throws IOException {
        try {
            if (caCert == null && clientCert == null) {
                return SSLContext.getDefault();
            }
            SSLContext context = SSLContext.getInstance("TLS");
            context.init(clientCert == null ? null : loadIdentity(), caCert == null ? null : loadTrust(), null);
            return context;
        } catch (GeneralSecurityException e) {
            throw new IOException("could not set up TLS: " + e.getMessage(), e);
        }
    }

    private TrustManager[] loadTrust() throws IOException, GeneralSecurityException {
        KeyStore store = newKeyStore();
        for (Certificate certificate : readCertificates("ca_cert", caCert)) {
            store.setCertificateEntry("ca" + store.size(), certificate);
        }
        var factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        factory.init(store);
        return factory.getTrustManagers();
    }

    private KeyManager[] loadIdentity() throws IOException, GeneralSecurityException {
        Certificate[] chain = readCertificates("client_cert", clientCert);
        Matcher pem = PKCS8_KEY.matcher(read("client_key", Objects.requireNonNullElse(clientKey, clientCert)));
        if (!pem.find()) {
            throw new IOException("could not load client_key: expected an unencrypted PKCS #8 key in PEM format; "
                    + "convert the key with `openssl pkcs8 -topk8 -nocrypt`");
        }
        var encoded = new PKCS8EncodedKeySpec(Base64.getMimeDecoder().decode(pem.group(1)));
        PrivateKey key =
                KeyFactory.getInstance(chain[0].getPublicKey().getAlgorithm()).generatePrivate(encoded);

        // The store exists only in memory, so its password protects nothing.
        char[] password = "unused".toCharArray();
        KeyStore store = newKeyStore();
        store.setKeyEntry("client", key, password, chain);
        var factory = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
        factory.init(store, password);
        return factory.getKeyManagers();
    }

    private static KeyStore newKeyStore() throws IOException, GeneralSecurityException {
        // PKCS #12 would spend thousands of hash iterations on the key of each new connection.
        KeyStore store = KeyStore.getInstance("JKS");
        store.load(null, null);
        return store;
    }

    private static Certificate[] readCertificates(String parameter, String path)
            throws IOException, GeneralSecurityException {
        var factory = CertificateFactory.getInstance("X.509");
        var certificates = new ArrayList<Certificate>();
        // The file may also contain a key, which the factory would reject.
        Matcher pem = Pattern.compile("BEGIN CERTIFICATE-+([^-]+)-+END").matcher(read(parameter, path));
        while (pem.find()) {
            byte[] der = Base64.getMimeDecoder().decode(pem.group(1));
            certificates.add(factory.generateCertificate(new ByteArrayInputStream(der)));
        }
        if (certificates.isEmpty()) {
            throw new IOException("could not load " + parameter + ": the file contains no certificate in PEM format");
        }
        return certificates.toArray(Certificate[]::new);
    }

    private static String read(String parameter, String path) throws IOException {
        try {
            return Files.readString(Path.of(path), StandardCharsets.ISO_8859_1);
        } catch (IOException | InvalidPathException e) {
            throw new IOException(
                    "could not read " + parameter + ": " + e.getClass().getSimpleName());
        }
    }
}
