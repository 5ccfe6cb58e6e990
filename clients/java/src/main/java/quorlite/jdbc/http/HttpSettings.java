package quorlite.jdbc.http;

/**
 * The settings that apply to every request.
 *
 * @param tls null for plain HTTP
 * @param pathPrefix the path under which a gateway serves the cluster, without a final slash
 * @param authorization the value of the Authorization header, or null
 */
public record HttpSettings(TlsFiles tls, String pathPrefix, String authorization) {
    /** Returns http or https. */
    public String scheme() {
        return tls == null ? "http" : "https";
    }

    /** Omits a default port, because some gateways compare the header with a host name that has no port. */
    String hostHeader(Address address) {
        String text = address.toString();
        return address.port() == (tls == null ? 80 : 443) ? text.substring(0, text.lastIndexOf(':')) : text;
    }

    /** Omits the credentials. */
    @Override
    public String toString() {
        return scheme() + pathPrefix;
    }
}
