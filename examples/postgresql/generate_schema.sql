-- Prints the tables, keys and indexes of PostgreSQL's schema "public" in SQLite's dialect. It only reads the catalogs.
-- See docs/guides/postgresql.md.
--
-- The first half of the query selects what has an equivalent in SQLite. The second half lists everything else in
-- "not translated" comments. It subtracts the translated objects from all objects of the database, so it also reports
-- kinds of objects that this file never mentions.

-- The patterns below depend on how PostgreSQL prints expressions.
SET client_encoding = UTF8;
SET datestyle = ISO;
SET quote_all_identifiers = off;
SET search_path = public;
SET standard_conforming_strings = on;
-- Compiling this query would take longer than running it.
SET jit = off;

-- Names are always quoted, because SQLite reserves other words than PostgreSQL, e.g. "index".
WITH tables AS (
  SELECT *, '"' || replace(relname, '"', '""') || '"' AS table_name
  FROM pg_class
  WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'p') AND NOT relispartition
    -- SQLite requires at least one column.
    AND EXISTS (SELECT FROM pg_attribute WHERE attrelid = oid AND attnum > 0 AND NOT attisdropped AND attgenerated = '')
),

source_columns AS (
  SELECT attrelid, attnum, attname, attnotnull, attidentity, attgenerated, attcollation, attacl, typcollation,
    '"' || replace(attname, '"', '""') || '"' AS column_name,
    format_type(atttypid, atttypmod) AS source_type,
    -- A domain has the output function of its base type.
    typoutput::text AS output_function,
    CASE
      WHEN typoutput::text IN ('int2out', 'int4out', 'int8out', 'boolout') THEN 'INTEGER'
      WHEN typoutput::text IN ('float4out', 'float8out') THEN 'REAL'
      WHEN typoutput::text IN ('timestamp_out', 'timestamptz_out') THEN 'TIMESTAMP'
      WHEN typoutput::text = 'numeric_out' THEN 'NUMERIC'
      WHEN typoutput::text = 'byteaout' THEN 'BLOB'
      ELSE 'TEXT'
    END AS target_type,
    pg_attrdef.oid AS default_oid,
    pg_get_expr(adbin, adrelid) AS source_default
  FROM tables
  JOIN pg_attribute ON attrelid = tables.oid AND attnum > 0 AND NOT attisdropped
  JOIN pg_type ON pg_type.oid = atttypid
  LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
),

-- B-tree indexes on plain columns, including the indexes of primary keys and unique constraints.
indexes AS (
  SELECT indexrelid, indrelid, indisprimary, indisunique, indkey, indnatts, indnkeyatts, key_list,
    '"' || replace(relname, '"', '""') || '"' AS index_name
  FROM pg_index
  JOIN pg_class ON pg_class.oid = indexrelid
  JOIN pg_am ON pg_am.oid = relam
  CROSS JOIN LATERAL (
    SELECT count(*) AS plain_keys,
      string_agg(column_name || CASE indoption[n] WHEN 3 THEN ' DESC' ELSE '' END, ', ' ORDER BY n) AS key_list
    FROM generate_series(0, indnkeyatts - 1) AS n
    JOIN source_columns ON attrelid = indrelid AND attnum = indkey[n]
    JOIN pg_opclass ON pg_opclass.oid = indclass[n]
    -- The options 0 and 3 are ASC and DESC without a NULLS clause.
    WHERE attgenerated = '' AND opcdefault AND indcollation[n] = attcollation AND indoption[n] IN (0, 3)
  ) AS keys
  WHERE amname = 'btree' AND plain_keys = indnkeyatts AND indpred IS NULL AND indisvalid AND indimmediate
    AND NOT indisexclusion AND pg_get_indexdef(indexrelid) NOT LIKE '%NULLS NOT DISTINCT%'
),

-- Generated columns are omitted. Their values are not copied, so plain columns in their place would contain NULL.
columns AS (
  SELECT source_columns.*,
    is_rowid AND sequence_oid IS NOT NULL AS is_autoincrement,
    sequence_oid,
    CASE
      -- SQLite ignores the default of an INTEGER PRIMARY KEY.
      WHEN is_rowid THEN NULL
      WHEN output_function = 'boolout' THEN CASE source_default WHEN 'true' THEN '1' WHEN 'false' THEN '0' END
      -- A negative or large number is printed with a cast, e.g. '-1'::integer.
      WHEN target_type = 'INTEGER' THEN substring(source_default FROM $$^'?(-?\d+)(?:'::[a-z ]+)?\Z$$)
      WHEN target_type IN ('REAL', 'NUMERIC')
        THEN substring(source_default FROM $$^'?(-?[\d.]+)(?:'::[a-z ]+)?\Z$$)
      WHEN output_function IN ('textout', 'varcharout', 'enum_out', 'json_out', 'jsonb_out', 'uuid_out', 'date_out')
        THEN substring(source_default FROM $$^('(?:[^']|'')*')::[\w ."]+\Z$$)
      -- SQLite's clock is in UTC, but a timestamp without a time zone receives the local time.
      WHEN source_default IN ('now()', 'CURRENT_TIMESTAMP') AND target_type = 'TIMESTAMP'
        AND (output_function = 'timestamptz_out' OR current_setting('timezone') IN ('UTC', 'Etc/UTC'))
        THEN 'CURRENT_TIMESTAMP'
    END AS target_default
  FROM source_columns
  CROSS JOIN LATERAL (
    SELECT
      target_type = 'INTEGER' AND EXISTS (
        SELECT FROM indexes WHERE indrelid = attrelid AND indisprimary AND indnkeyatts = 1 AND indkey[0] = attnum
      ) AS is_rowid,
      CASE
        WHEN attidentity <> '' THEN pg_get_serial_sequence(attrelid::regclass::text, attname)::regclass::oid
        WHEN source_default LIKE 'nextval(''%''::regclass)' THEN (
          SELECT seqrelid FROM pg_depend JOIN pg_sequence ON seqrelid = refobjid
          WHERE classid = 'pg_attrdef'::regclass AND objid = default_oid
        )
      END AS sequence_oid
  ) AS key
  WHERE attgenerated = ''
),

foreign_keys AS (
  SELECT pg_constraint.oid, conrelid,
    format('FOREIGN KEY (%s) REFERENCES %s (%s)%s', child_list, table_name, parent_list, options) AS definition
  FROM pg_constraint
  JOIN tables ON tables.oid = confrelid
  -- SQLite rejects writes to the child table unless the parent key has a unique index.
  JOIN indexes ON indexrelid = conindid
  CROSS JOIN LATERAL (
    SELECT count(*) AS plain_keys,
      string_agg(child.column_name, ', ' ORDER BY n) AS child_list,
      string_agg(parent.column_name, ', ' ORDER BY n) AS parent_list
    FROM generate_subscripts(conkey, 1) AS n
    JOIN columns AS child ON child.attrelid = conrelid AND child.attnum = conkey[n]
    JOIN columns AS parent ON parent.attrelid = confrelid AND parent.attnum = confkey[n]
  ) AS keys
  -- The clauses after the last parenthesis, such as ON DELETE CASCADE, have the same syntax in SQLite.
  CROSS JOIN substring(pg_get_constraintdef(pg_constraint.oid) FROM '[^)]*$') AS options
  WHERE contype = 'f' AND plain_keys = cardinality(conkey) AND convalidated AND confmatchtype = 's'
    AND pg_get_constraintdef(pg_constraint.oid) !~ 'SET (NULL|DEFAULT) \('
),

table_elements(table_oid, section, position, definition) AS (
  SELECT attrelid, 1, attnum, concat_ws(' ', column_name, target_type,
    CASE WHEN is_autoincrement THEN 'PRIMARY KEY AUTOINCREMENT' WHEN attnotnull THEN 'NOT NULL' END,
    'DEFAULT ' || target_default)
  FROM columns
  UNION ALL
  SELECT indrelid, 2, 0, format('PRIMARY KEY (%s)', key_list)
  FROM indexes
  WHERE indisprimary AND indrelid NOT IN (SELECT attrelid FROM columns WHERE is_autoincrement)
  UNION ALL
  SELECT conrelid, 3, 0, definition FROM foreign_keys
),

-- An object is identified by its catalog and its OID.
translated_objects(classid, objid) AS (
  SELECT 'pg_namespace'::regclass, 'public'::regnamespace::oid
  UNION ALL SELECT 'pg_class'::regclass, oid FROM tables
  UNION ALL SELECT 'pg_class'::regclass, indexrelid FROM indexes
  UNION ALL SELECT 'pg_constraint'::regclass, oid FROM foreign_keys
  UNION ALL SELECT 'pg_constraint'::regclass, oid
    FROM pg_constraint JOIN indexes ON indexrelid = conindid WHERE contype IN ('p', 'u')
  UNION ALL SELECT 'pg_attrdef'::regclass, default_oid FROM columns WHERE is_autoincrement OR target_default IS NOT NULL
  UNION ALL
  -- AUTOINCREMENT replaces a sequence that counts 1, 2, 3 for a single column.
  SELECT 'pg_class'::regclass, seqrelid
  FROM pg_sequence JOIN columns ON sequence_oid = seqrelid
  WHERE seqstart = 1 AND seqincrement = 1 AND NOT seqcycle
  GROUP BY seqrelid HAVING count(*) = 1 AND bool_and(is_autoincrement)
),

source_objects(classid, objid) AS (
  -- Most objects depend on a schema or a table. The other catalogs contain objects that may depend on nothing.
  SELECT classid, objid FROM pg_depend
  UNION SELECT tableoid, oid FROM pg_namespace WHERE nspname !~ '^pg_'
  UNION SELECT tableoid, oid FROM pg_cast
  UNION SELECT tableoid, oid FROM pg_default_acl
  UNION SELECT tableoid, oid FROM pg_extension
  UNION SELECT tableoid, oid FROM pg_foreign_data_wrapper
  UNION SELECT tableoid, oid FROM pg_publication
  UNION SELECT 'pg_subscription'::regclass, pg_subscription.oid
    FROM pg_subscription JOIN pg_database ON pg_database.oid = subdbid WHERE datname = current_database()
  -- Omit the parts of another object: internal objects, members of an extension, the copies in each partition, TOAST
  -- indexes, and members of an operator family.
  EXCEPT SELECT classid, objid FROM pg_depend WHERE deptype IN ('i', 'e', 'P') AND objsubid = 0
  EXCEPT SELECT tableoid, oid FROM pg_class WHERE relnamespace = 'pg_toast'::regnamespace
  EXCEPT SELECT tableoid, oid FROM pg_amop
  EXCEPT SELECT tableoid, oid FROM pg_amproc
  -- The sequence of an identity column is internal, but has its own options.
  UNION SELECT 'pg_class'::regclass, sequence_oid FROM columns WHERE attidentity <> ''
),

omissions(description) AS (
  SELECT concat_ws(': ', pg_describe_object(classid, objid, 0), CASE classid
    WHEN 'pg_constraint'::regclass THEN pg_get_constraintdef(objid)
    WHEN 'pg_attrdef'::regclass THEN (SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE oid = objid)
    WHEN 'pg_class'::regclass THEN coalesce(pg_get_indexdef(objid),
      (SELECT 'a partition of ' || pg_partition_root(oid) FROM pg_class WHERE oid = objid AND relispartition))
    END)
  FROM (TABLE source_objects EXCEPT TABLE translated_objects) AS remaining
  -- Lower OIDs belong to built-in objects.
  WHERE objid >= 16384

  -- The remaining branches list properties, which have no OID.
  UNION ALL
  SELECT pg_describe_object('pg_class'::regclass, attrelid, attnum) || ': ' || property
  FROM source_columns, LATERAL (VALUES
    (attgenerated <> '', 'omitted, because it is generated as ' || source_default),
    (attidentity = 'a', 'GENERATED ALWAYS AS IDENTITY, which rejects explicit values'),
    (attcollation <> typcollation, 'collation ' || attcollation::regcollation),
    (attacl IS NOT NULL, 'privileges'),
    (source_type NOT IN ('smallint', 'integer', 'bigint', 'boolean', 'real', 'double precision', 'bytea', 'text',
        'character varying', 'timestamp with time zone', 'timestamp without time zone'),
      format('type %s becomes %s', source_type, target_type))
  ) AS properties(is_present, property)
  WHERE is_present
  UNION ALL
  SELECT format('table %s: %s', oid::regclass, property)
  FROM tables, LATERAL (VALUES
    (relkind = 'p', 'PARTITION BY ' || pg_get_partkeydef(oid)),
    (oid IN (SELECT inhrelid FROM pg_inherits), 'inheritance'),
    (relrowsecurity, 'row-level security'),
    (relacl IS NOT NULL, 'privileges'),
    (oid IN (SELECT objoid FROM pg_description WHERE classoid = 'pg_class'::regclass), 'comments')
  ) AS properties(is_present, property)
  WHERE is_present
  UNION ALL
  SELECT format('index %s: INCLUDE columns', indexrelid::regclass) FROM indexes WHERE indnatts > indnkeyatts
  UNION ALL
  SELECT 'large objects' WHERE EXISTS (SELECT FROM pg_largeobject_metadata)
  UNION ALL
  SELECT 'the default collation, roles, settings, storage parameters and names of keys'
),

output(section, line) AS (
  SELECT 1, format(E'CREATE TABLE %s (\n  %s\n);', table_name,
    string_agg(definition, E',\n  ' ORDER BY section, position, definition))
  FROM tables JOIN table_elements ON table_oid = tables.oid
  GROUP BY table_name
  UNION ALL
  SELECT 2, format('CREATE %sINDEX %s ON %s (%s);', CASE WHEN indisunique THEN 'UNIQUE ' END,
    index_name, table_name, key_list)
  FROM indexes JOIN tables ON tables.oid = indrelid
  WHERE NOT indisprimary
  UNION ALL
  -- A line break in a name or an expression would end the comment.
  SELECT 3, '-- not translated: ' || translate(description, E'\r\n', '  ') FROM omissions
)

SELECT line FROM output ORDER BY section, line COLLATE "C";
