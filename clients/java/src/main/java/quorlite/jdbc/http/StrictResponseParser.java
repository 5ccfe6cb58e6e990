package quorlite.jdbc.http;

import java.io.EOFException;
import java.io.FilterInputStream;
import java.io.IOException;
import java.io.InputStream;
import org.apache.hc.core5.http.ClassicHttpResponse;
import org.apache.hc.core5.http.HttpException;
import org.apache.hc.core5.http.impl.io.DefaultHttpResponseParser;
import org.apache.hc.core5.http.io.HttpMessageParser;
import org.apache.hc.core5.http.io.SessionInputBuffer;

/** Fails if a response ends within its headers. HttpCore's parser would return the headers that have arrived. */
final class StrictResponseParser implements HttpMessageParser<ClassicHttpResponse> {
    private final DefaultHttpResponseParser parser = new DefaultHttpResponseParser();

    @Override
    public ClassicHttpResponse parse(SessionInputBuffer buffer, InputStream socket) throws IOException, HttpException {
        return parser.parse(buffer, new FilterInputStream(socket) {
            @Override
            public int read(byte[] target, int offset, int length) throws IOException {
                int count = super.read(target, offset, length);
                if (count < 0) {
                    throw new EOFException("the connection was closed before the response headers were complete");
                }
                return count;
            }
        });
    }
}
