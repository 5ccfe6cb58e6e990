package quorlite.jdbc.catalog;

import java.sql.DatabaseMetaData;
import java.sql.SQLException;
import java.util.List;
import quorlite.jdbc.session.RowSource;
import quorlite.jdbc.sqltext.TableDefinition;

/** Lists keys and indexes. A null name selects every table. */
public final class KeyCatalog {
    private static final String PRIMARY_KEYS = """
            SELECT t.name, c.name, c.pk, t.sql
            FROM sqlite_schema AS t, pragma_table_info(t.name) AS c
            WHERE t.type = 'table' AND t.name = coalesce(?, t.name) COLLATE NOCASE AND c.pk
            ORDER BY t.name, c.name""";

    // A foreign key without parent columns refers to the parent's primary key.
    private static final String FOREIGN_KEYS = """
            SELECT coalesce(p.name, k."table") AS parent,
                coalesce(k."to", (SELECT c.name FROM pragma_table_info(k."table") AS c WHERE c.pk = k.seq + 1)),
                t.name, k."from", k.seq + 1, k.on_update, k.on_delete, k.id, t.sql, p.sql
            FROM sqlite_schema AS t, pragma_foreign_key_list(t.name) AS k
                LEFT JOIN sqlite_schema AS p ON p.type = 'table' AND p.name = k."table" COLLATE NOCASE
            WHERE t.type = 'table'
                AND k."table" = coalesce(?, k."table") COLLATE NOCASE AND t.name = coalesce(?, t.name) COLLATE NOCASE
            ORDER BY parent, t.name, k.id, k.seq""";

    private static final String INDEXES = """
            SELECT t.name, NOT i."unique", i.name, c.seqno + 1, c.name, CASE WHEN c."desc" THEN 'D' ELSE 'A' END
            FROM sqlite_schema AS t, pragma_index_list(t.name) AS i, pragma_index_xinfo(i.name) AS c
            WHERE t.type = 'table' AND t.name = coalesce(?, t.name) COLLATE NOCASE AND c."key" AND i."unique" >= ?
            ORDER BY NOT i."unique", i.name, c.seqno""";

    private final SchemaReader schema;

    /** Creates a catalog that reads the current schema in each call. */
    public KeyCatalog(SchemaReader schema) {
        this.schema = schema;
    }

    /** Implements {@link DatabaseMetaData#getPrimaryKeys}. */
    public RowSource listPrimaryKeys(String table) throws SQLException {
        var rows = new CatalogRows("TABLE_CAT TABLE_SCHEM TABLE_NAME COLUMN_NAME KEY_SEQ PK_NAME");
        for (Object[] column : schema.query(PRIMARY_KEYS, table)) {
            rows.addRow()
                    .set("TABLE_NAME", column[0])
                    .set("COLUMN_NAME", column[1])
                    .set("KEY_SEQ", column[2])
                    .set("PK_NAME", TableDefinition.scan((String) column[3]).primaryKeyName());
        }
        return rows.build();
    }

    /** Implements {@link DatabaseMetaData#getCrossReference}. The columns of each key are adjacent. */
    public RowSource listForeignKeys(String parentTable, String childTable) throws SQLException {
        var rows = new CatalogRows("""
                PKTABLE_CAT PKTABLE_SCHEM PKTABLE_NAME PKCOLUMN_NAME FKTABLE_CAT FKTABLE_SCHEM FKTABLE_NAME
                FKCOLUMN_NAME KEY_SEQ UPDATE_RULE DELETE_RULE FK_NAME PK_NAME DEFERRABILITY""");
        for (Object[] column : schema.query(FOREIGN_KEYS, parentTable, childTable)) {
            var key = TableDefinition.scan((String) column[8]).foreignKeys().get(((Long) column[7]).intValue());
            int deferrability = key.isDeferred()
                    ? DatabaseMetaData.importedKeyInitiallyDeferred
                    : DatabaseMetaData.importedKeyNotDeferrable;
            rows.addRow()
                    .set("PKTABLE_NAME", column[0])
                    .set("PKCOLUMN_NAME", column[1])
                    .set("FKTABLE_NAME", column[2])
                    .set("FKCOLUMN_NAME", column[3])
                    .set("KEY_SEQ", column[4])
                    .set("UPDATE_RULE", toRule((String) column[5]))
                    .set("DELETE_RULE", toRule((String) column[6]))
                    .set("FK_NAME", key.name())
                    .set("PK_NAME", TableDefinition.scan((String) column[9]).primaryKeyName())
                    .set("DEFERRABILITY", deferrability);
        }
        return rows.build();
    }

    /** Implements {@link DatabaseMetaData#getIndexInfo} for all indexes. */
    public RowSource listIndexes(String table) throws SQLException {
        return toIndexRows(schema.query(INDEXES, table, 0L));
    }

    /** Implements {@link DatabaseMetaData#getIndexInfo} for unique indexes. */
    public RowSource listUniqueIndexes(String table) throws SQLException {
        return toIndexRows(schema.query(INDEXES, table, 1L));
    }

    private static RowSource toIndexRows(List<Object[]> columns) {
        var rows = new CatalogRows("""
                TABLE_CAT TABLE_SCHEM TABLE_NAME NON_UNIQUE INDEX_QUALIFIER INDEX_NAME TYPE ORDINAL_POSITION
                COLUMN_NAME ASC_OR_DESC CARDINALITY PAGES FILTER_CONDITION""");
        for (Object[] column : columns) {
            rows.addRow()
                    .set("TABLE_NAME", column[0])
                    .set("NON_UNIQUE", column[1])
                    .set("INDEX_NAME", column[2])
                    .set("TYPE", DatabaseMetaData.tableIndexOther)
                    .set("ORDINAL_POSITION", column[3])
                    .set("COLUMN_NAME", column[4])
                    .set("ASC_OR_DESC", column[5])
                    .set("CARDINALITY", 0)
                    .set("PAGES", 0);
        }
        return rows.build();
    }

    private static int toRule(String action) {
        return switch (action) {
            case "CASCADE" -> DatabaseMetaData.importedKeyCascade;
            case "RESTRICT" -> DatabaseMetaData.importedKeyRestrict;
            case "SET NULL" -> DatabaseMetaData.importedKeySetNull;
            case "SET DEFAULT" -> DatabaseMetaData.importedKeySetDefault;
            default -> DatabaseMetaData.importedKeyNoAction;
        };
    }
}
