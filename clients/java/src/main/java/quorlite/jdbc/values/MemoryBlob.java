package quorlite.jdbc.values;

import java.io.ByteArrayInputStream;
import java.io.InputStream;
import java.io.OutputStream;
import java.sql.Blob;
import java.sql.SQLException;
import java.util.Arrays;

/** A BLOB in memory. Changing it does not change the database. */
public final class MemoryBlob implements Blob {
    /** Has spare capacity after {@link #size}, and is null after {@link #free}. */
    private byte[] bytes;

    private int size;

    /** Takes ownership of {@code bytes}. */
    public MemoryBlob(byte[] bytes) {
        this.bytes = bytes;
        this.size = bytes.length;
    }

    @Override
    public long length() throws SQLException {
        LobRanges.checkNotFreed(bytes);
        return size;
    }

    @Override
    public byte[] getBytes(long position, int length) throws SQLException {
        int start = toIndex(position);
        return Arrays.copyOfRange(bytes, start, LobRanges.toEnd(start, length, size));
    }

    @Override
    public InputStream getBinaryStream() throws SQLException {
        return getBinaryStream(1, size);
    }

    @Override
    public InputStream getBinaryStream(long position, long length) throws SQLException {
        int start = toIndex(position);
        return new ByteArrayInputStream(bytes, start, LobRanges.toEnd(start, length, size) - start);
    }

    @Override
    public long position(byte[] pattern, long start) throws SQLException {
        for (int i = toIndex(start); i + pattern.length <= size; i++) {
            if (Arrays.equals(bytes, i, i + pattern.length, pattern, 0, pattern.length)) {
                return i + 1L;
            }
        }
        return -1;
    }

    @Override
    public long position(Blob pattern, long start) throws SQLException {
        return position(pattern.getBytes(1, (int) pattern.length()), start);
    }

    @Override
    public int setBytes(long position, byte[] source) throws SQLException {
        return setBytes(position, source, 0, source.length);
    }

    @Override
    public int setBytes(long position, byte[] source, int offset, int length) throws SQLException {
        overwrite(toIndex(position), source, offset, length);
        return length;
    }

    @Override
    public OutputStream setBinaryStream(long position) throws SQLException {
        int start = toIndex(position);
        return new OutputStream() {
            private int index = start;

            @Override
            public void write(int value) {
                write(new byte[] {(byte) value}, 0, 1);
            }

            @Override
            public void write(byte[] source, int offset, int length) {
                overwrite(index, source, offset, length);
                index += length;
            }
        };
    }

    @Override
    public void truncate(long length) throws SQLException {
        size = toIndex(length + 1);
    }

    @Override
    public void free() {
        bytes = null;
    }

    private int toIndex(long position) throws SQLException {
        return LobRanges.toIndex(position, (int) length());
    }

    private void overwrite(int index, byte[] source, int offset, int length) {
        if (index + length > bytes.length) {
            bytes = Arrays.copyOf(bytes, Math.max(index + length, 2 * bytes.length));
        }
        System.arraycopy(source, offset, bytes, index, length);
        size = Math.max(size, index + length);
    }
}
