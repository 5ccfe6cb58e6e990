CREATE TABLE "Group" (
  "Id" INTEGER PRIMARY KEY AUTOINCREMENT,
  "email" TEXT,
  "x" INTEGER,
  "y" TEXT,
  FOREIGN KEY ("email") REFERENCES "customer" ("email") ON DELETE CASCADE,
  FOREIGN KEY ("y", "x") REFERENCES "it's ""é"" 100%s" ("a) b", "index") ON UPDATE SET NULL DEFERRABLE INITIALLY DEFERRED
);
CREATE TABLE "animal" (
  "name" TEXT
);
CREATE TABLE "customer" (
  "id" INTEGER PRIMARY KEY AUTOINCREMENT,
  "email" TEXT NOT NULL,
  "is_active" INTEGER DEFAULT 1,
  "credit" INTEGER DEFAULT -1,
  "ratio" REAL DEFAULT 0.5,
  "note" TEXT DEFAULT 'it''s a\b::text',
  "joined" TIMESTAMP DEFAULT CURRENT_TIMESTAMP
);
CREATE TABLE "dog" (
  "name" TEXT
);
CREATE TABLE "event" (
  "id" INTEGER NOT NULL,
  "kind" INTEGER,
  PRIMARY KEY ("id")
);
CREATE TABLE "invoice" (
  "id" INTEGER PRIMARY KEY AUTOINCREMENT,
  "number" INTEGER NOT NULL
);
CREATE TABLE "it's ""é"" 100%s" (
  "index" INTEGER NOT NULL,
  "a) b" TEXT NOT NULL,
  "line
break;" TEXT,
  PRIMARY KEY ("a) b", "index")
);
CREATE TABLE "link" (
  "event" INTEGER,
  "audited" INTEGER,
  "twice" INTEGER,
  "matched" INTEGER,
  "cleared" INTEGER,
  "unchecked" INTEGER,
  FOREIGN KEY ("event") REFERENCES "event" ("id")
);
CREATE TABLE "product" (
  "id" INTEGER NOT NULL,
  "code" TEXT,
  "price" NUMERIC DEFAULT 9.99,
  "stock" INTEGER,
  "mood" TEXT DEFAULT 'ok',
  "tags" TEXT,
  "name" TEXT,
  "label" TEXT,
  "added" TIMESTAMP,
  "season" TEXT,
  PRIMARY KEY ("id")
);
CREATE TABLE "receipt" (
  "id" INTEGER PRIMARY KEY AUTOINCREMENT,
  "number" INTEGER NOT NULL
);
CREATE TABLE "ticket" (
  "id" INTEGER PRIMARY KEY AUTOINCREMENT
);
CREATE INDEX "newest" ON "customer" ("joined" DESC, "id");
CREATE INDEX "on ""x""" ON "Group" ("x");
CREATE UNIQUE INDEX "customer_email_key" ON "customer" ("email");
-- not translated: collation bytewise
-- not translated: column code of table product: type uuid becomes TEXT
-- not translated: column id of table ticket: GENERATED ALWAYS AS IDENTITY, which rejects explicit values
-- not translated: column label of table product: type citext becomes TEXT
-- not translated: column line break; of table "it's ""é"" 100%s": type character varying(5) becomes TEXT
-- not translated: column mood of table product: type mood becomes TEXT
-- not translated: column name of table product: collation bytewise
-- not translated: column price of table product: privileges
-- not translated: column price of table product: type numeric(5,2) becomes NUMERIC
-- not translated: column season of table product: type int4range becomes TEXT
-- not translated: column stock of table product: type positive becomes INTEGER
-- not translated: column tags of table product: type text[] becomes TEXT
-- not translated: column twice of table product: omitted, because it is generated as (id * 2)
-- not translated: constraint customer_pkey on table audit.customer: PRIMARY KEY (id)
-- not translated: constraint link_audited_fkey on table link: FOREIGN KEY (audited) REFERENCES audit.customer(id)
-- not translated: constraint link_cleared_fkey on table link: FOREIGN KEY (cleared) REFERENCES product(id) ON DELETE SET NULL (cleared)
-- not translated: constraint link_matched_fkey on table link: FOREIGN KEY (matched) REFERENCES product(id) MATCH FULL
-- not translated: constraint link_twice_fkey on table link: FOREIGN KEY (twice) REFERENCES product(twice)
-- not translated: constraint link_unchecked_fkey on table link: FOREIGN KEY (unchecked) REFERENCES product(id) NOT VALID
-- not translated: constraint positive_check: CHECK ((VALUE > 0))
-- not translated: constraint product_code_key on table product: UNIQUE (code) DEFERRABLE
-- not translated: constraint product_name_key on table product: UNIQUE NULLS NOT DISTINCT (name)
-- not translated: constraint product_price_check on table product: CHECK ((price > (0)::numeric))
-- not translated: constraint product_season_excl on table product: EXCLUDE USING gist (season WITH &&)
-- not translated: constraint product_stock_excl on table product: EXCLUDE USING btree (stock WITH =)
-- not translated: constraint product_twice_key on table product: UNIQUE (twice)
-- not translated: default value for column added of table product: now()
-- not translated: default value for column code of table product: gen_random_uuid()
-- not translated: default value for column id of table product: 1
-- not translated: default value for column name of table product: ('a'::text || 'b'::text)
-- not translated: default value for column number of table invoice: nextval('invoice_number_seq'::regclass)
-- not translated: default value for column tags of table product: '{}'::text[]
-- not translated: extension citext
-- not translated: foreign table distant
-- not translated: foreign-data wrapper wrapper
-- not translated: function clean_up()
-- not translated: function touch()
-- not translated: index "on ""x""": INCLUDE columns
-- not translated: index by_collation: CREATE INDEX by_collation ON public.product USING btree (name COLLATE "POSIX")
-- not translated: index by_expression: CREATE UNIQUE INDEX by_expression ON public.product USING btree (id, lower(name))
-- not translated: index by_pattern: CREATE INDEX by_pattern ON public.product USING btree (name text_pattern_ops)
-- not translated: index inverted: CREATE INDEX inverted ON public.product USING gin (tags)
-- not translated: index nulls_first: CREATE INDEX nulls_first ON public.product USING btree (name NULLS FIRST)
-- not translated: index only_early: CREATE UNIQUE INDEX only_early ON public.early USING btree (kind)
-- not translated: index partial: CREATE UNIQUE INDEX partial ON public.product USING btree (name) WHERE (id > 1)
-- not translated: large objects
-- not translated: materialized view totals
-- not translated: policy visible on table product
-- not translated: publication everything
-- not translated: rule keep on table product
-- not translated: schema audit
-- not translated: sequence invoice_number_seq
-- not translated: sequence receipt_number_seq
-- not translated: sequence shared
-- not translated: sequence standalone
-- not translated: sequence ticket_id_seq
-- not translated: server remote
-- not translated: table audit.customer
-- not translated: table dog: inheritance
-- not translated: table early: a partition of event
-- not translated: table event: PARTITION BY RANGE (id)
-- not translated: table no_columns
-- not translated: table product: comments
-- not translated: table product: privileges
-- not translated: table product: row-level security
-- not translated: the default collation, roles, settings, storage parameters and names of keys
-- not translated: trigger touch on table product
-- not translated: type flag
-- not translated: type mood
-- not translated: type pair
-- not translated: type positive
-- not translated: view "view DROP TABLE customer;"
