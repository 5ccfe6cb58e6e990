package quorlite.jdbc.catalog;

import java.sql.DatabaseMetaData;
import java.sql.JDBCType;
import java.sql.SQLException;
import java.sql.SQLSyntaxErrorException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import quorlite.jdbc.session.RowSource;
import quorlite.jdbc.sqltext.TableDefinition;
import quorlite.jdbc.values.DeclaredType;

/** Lists tables, columns and types. A null pattern matches every name. */
public final class TableCatalog {
    /** The size of a column whose type has none. SQLite does not enforce any size. */
    private static final long UNLIMITED_SIZE = 2_000_000_000;

    private static final String TABLES = """
            SELECT name, CASE
                WHEN name LIKE 'sqlite\\_%' ESCAPE '\\' THEN 'SYSTEM TABLE' ELSE upper(type) END AS table_type
            FROM sqlite_schema
            WHERE type IN ('table', 'view') AND name LIKE coalesce(?, '%') ESCAPE '\\'
            ORDER BY table_type, name""";

    // The value of `hidden` is 1 for the internal columns of a virtual table, and 2 or 3 for generated columns.
    private static final String COLUMNS = """
            SELECT t.name, c.name, c.type, c."notnull", c.dflt_value, c.cid, c.hidden > 1, CASE WHEN c.pk THEN t.sql END
            FROM sqlite_schema AS t, pragma_table_xinfo(t.name) AS c
            WHERE t.type IN ('table', 'view') AND t.name LIKE coalesce(?, '%') ESCAPE '\\'
                AND c.hidden != 1 AND c.name LIKE coalesce(?, '%') ESCAPE '\\'
            ORDER BY t.name, c.cid""";

    private final SchemaReader schema;

    /** Creates a catalog that reads the current schema in each call. */
    public TableCatalog(SchemaReader schema) {
        this.schema = schema;
    }

    /** Implements {@link DatabaseMetaData#getTables}. */
    public RowSource listTables(String tablePattern, String[] types) throws SQLException {
        var rows = new CatalogRows("""
                TABLE_CAT TABLE_SCHEM TABLE_NAME TABLE_TYPE REMARKS TYPE_CAT TYPE_SCHEM TYPE_NAME
                SELF_REFERENCING_COL_NAME REF_GENERATION""");
        for (Object[] table : schema.query(TABLES, tablePattern)) {
            if (types == null || Arrays.stream(types).anyMatch(((String) table[1])::equalsIgnoreCase)) {
                rows.addRow().set("TABLE_NAME", table[0]).set("TABLE_TYPE", table[1]);
            }
        }
        return rows.build();
    }

    /** Implements {@link DatabaseMetaData#getColumns}. */
    public RowSource listColumns(String tablePattern, String columnPattern) throws SQLException {
        var rows = new CatalogRows("""
                TABLE_CAT TABLE_SCHEM TABLE_NAME COLUMN_NAME DATA_TYPE TYPE_NAME COLUMN_SIZE BUFFER_LENGTH
                DECIMAL_DIGITS NUM_PREC_RADIX NULLABLE REMARKS COLUMN_DEF SQL_DATA_TYPE SQL_DATETIME_SUB
                CHAR_OCTET_LENGTH ORDINAL_POSITION IS_NULLABLE SCOPE_CATALOG SCOPE_SCHEMA SCOPE_TABLE SOURCE_DATA_TYPE
                IS_AUTOINCREMENT IS_GENERATEDCOLUMN""");
        for (Object[] column : readColumns(tablePattern, columnPattern)) {
            DeclaredType type = DeclaredType.parse((String) column[2]);
            boolean isNullable = column[3].equals(0L);
            rows.addRow()
                    .set("TABLE_NAME", column[0])
                    .set("COLUMN_NAME", column[1])
                    .set("DATA_TYPE", type.toJdbcType().getVendorTypeNumber().longValue())
                    .set("TYPE_NAME", type.name())
                    .set("COLUMN_SIZE", type.precision() == 0 ? UNLIMITED_SIZE : type.precision())
                    .set("DECIMAL_DIGITS", hasUnlimitedScale(type) ? null : Long.valueOf(type.scale()))
                    .set("NUM_PREC_RADIX", 10)
                    .set("NULLABLE", isNullable ? DatabaseMetaData.columnNullable : DatabaseMetaData.columnNoNulls)
                    .set("COLUMN_DEF", column[4])
                    .set("CHAR_OCTET_LENGTH", UNLIMITED_SIZE)
                    .set("ORDINAL_POSITION", (Long) column[5] + 1)
                    .set("IS_NULLABLE", isNullable ? "YES" : "NO")
                    .set(
                            "IS_AUTOINCREMENT",
                            TableDefinition.scan((String) column[7]).hasAutoincrement() ? "YES" : "NO")
                    .set("IS_GENERATEDCOLUMN", column[6].equals(1L) ? "YES" : "NO");
        }
        return rows.build();
    }

    private List<Object[]> readColumns(String tablePattern, String columnPattern) throws SQLException {
        try {
            return schema.query(COLUMNS, tablePattern, columnPattern);
        } catch (SQLSyntaxErrorException e) {
            var columns = new ArrayList<Object[]>();
            for (Object[] table : schema.query(TABLES, tablePattern)) {
                String escaped = ((String) table[0]).replaceAll("[\\\\%_]", "\\\\$0");
                try {
                    columns.addAll(schema.query(COLUMNS, escaped, columnPattern));
                } catch (SQLSyntaxErrorException _) {
                    // A view that does not compile, or a table whose module is missing, must not hide the others.
                }
            }
            columns.sort(Comparator.comparing(column -> (String) column[0]));
            return columns;
        }
    }

    /** Implements {@link DatabaseMetaData#getTableTypes}. */
    public static RowSource listTableTypes() {
        var rows = new CatalogRows("TABLE_TYPE");
        List.of("SYSTEM TABLE", "TABLE", "VIEW").forEach(type -> rows.addRow().set("TABLE_TYPE", type));
        return rows.build();
    }

    /** Implements {@link DatabaseMetaData#getTypeInfo} with SQLite's storage classes. */
    public static RowSource listDataTypes() {
        var rows = new CatalogRows("""
                TYPE_NAME DATA_TYPE PRECISION LITERAL_PREFIX LITERAL_SUFFIX CREATE_PARAMS NULLABLE CASE_SENSITIVE
                SEARCHABLE UNSIGNED_ATTRIBUTE FIXED_PREC_SCALE AUTO_INCREMENT LOCAL_TYPE_NAME MINIMUM_SCALE
                MAXIMUM_SCALE SQL_DATA_TYPE SQL_DATETIME_SUB NUM_PREC_RADIX""");
        for (JDBCType type : List.of(JDBCType.BIGINT, JDBCType.DOUBLE, JDBCType.VARCHAR, JDBCType.BLOB)) {
            rows.addRow()
                    .set("TYPE_NAME", toStorageClass(type))
                    .set("DATA_TYPE", type.getVendorTypeNumber().longValue())
                    .set("NULLABLE", DatabaseMetaData.typeNullable)
                    .set("CASE_SENSITIVE", type == JDBCType.VARCHAR ? 1 : 0)
                    .set("SEARCHABLE", DatabaseMetaData.typeSearchable)
                    .set("AUTO_INCREMENT", type == JDBCType.BIGINT ? 1 : 0)
                    .set("NUM_PREC_RADIX", 10);
        }
        return rows.build();
    }

    /** A scale of 0 would make a tool read these columns as integers. */
    private static boolean hasUnlimitedScale(DeclaredType type) {
        return switch (type.toJdbcType()) {
            case DOUBLE -> true;
            case DECIMAL, NUMERIC -> type.precision() == 0;
            default -> false;
        };
    }

    private static String toStorageClass(JDBCType type) {
        return switch (type) {
            case BIGINT -> "INTEGER";
            case DOUBLE -> "REAL";
            case VARCHAR -> "TEXT";
            default -> "BLOB";
        };
    }
}
