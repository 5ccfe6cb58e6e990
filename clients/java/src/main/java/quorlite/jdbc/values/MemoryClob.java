package quorlite.jdbc.values;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.Reader;
import java.io.StringReader;
import java.io.Writer;
import java.nio.charset.StandardCharsets;
import java.sql.Clob;
import java.sql.NClob;
import java.sql.SQLException;

/** A CLOB in memory. Changing it does not change the database. */
public final class MemoryClob implements NClob {
    /** Null after {@link #free}. */
    private StringBuilder text;

    /** Creates a CLOB with initial content. */
    public MemoryClob(String text) {
        this.text = new StringBuilder(text);
    }

    @Override
    public long length() throws SQLException {
        return LobRanges.checkNotFreed(text).length();
    }

    @Override
    public String getSubString(long position, int length) throws SQLException {
        int start = toIndex(position);
        return text.substring(start, LobRanges.toEnd(start, length, text.length()));
    }

    @Override
    public Reader getCharacterStream() throws SQLException {
        return getCharacterStream(1, length());
    }

    @Override
    public Reader getCharacterStream(long position, long length) throws SQLException {
        return new StringReader(getSubString(position, (int) Math.min(length, Integer.MAX_VALUE)));
    }

    @Override
    public InputStream getAsciiStream() throws SQLException {
        return new ByteArrayInputStream(getSubString(1, Integer.MAX_VALUE).getBytes(StandardCharsets.US_ASCII));
    }

    @Override
    public long position(String pattern, long start) throws SQLException {
        int from = toIndex(start);
        int index = text.indexOf(pattern, from);
        return index < 0 ? -1 : index + 1L;
    }

    @Override
    public long position(Clob pattern, long start) throws SQLException {
        return position(pattern.getSubString(1, (int) pattern.length()), start);
    }

    @Override
    public int setString(long position, String source) throws SQLException {
        overwrite(toIndex(position), source);
        return source.length();
    }

    @Override
    public int setString(long position, String source, int offset, int length) throws SQLException {
        return setString(position, source.substring(offset, offset + length));
    }

    @Override
    public OutputStream setAsciiStream(long position) throws SQLException {
        Writer writer = setCharacterStream(position);
        return new OutputStream() {
            @Override
            public void write(int value) throws IOException {
                writer.write(value & 0xff);
            }
        };
    }

    @Override
    public Writer setCharacterStream(long position) throws SQLException {
        int start = toIndex(position);
        return new Writer() {
            private int index = start;

            @Override
            public void write(char[] source, int offset, int length) {
                overwrite(index, new String(source, offset, length));
                index += length;
            }

            @Override
            public void flush() {}

            @Override
            public void close() {}
        };
    }

    @Override
    public void truncate(long length) throws SQLException {
        int end = toIndex(length + 1);
        text.setLength(end);
    }

    @Override
    public void free() {
        text = null;
    }

    private int toIndex(long position) throws SQLException {
        return LobRanges.toIndex(position, (int) length());
    }

    private void overwrite(int index, String source) {
        text.replace(index, index + source.length(), source);
    }
}
