/**
 * Generates the migrations of `npm run bench -- embedded`, in the styles of common tools. Each creates the tables `t0`,
 * `t1` and so on, into which a row can be inserted with only a `name`.
 */

/** Each function returns the texts that a client sends, in order. Only `prisma` has several statements in one text. */
export const MIGRATIONS = {
  drizzle: (tables: number): string[] => ['BEGIN', ...drizzle(tables), 'COMMIT'],
  autocommit: drizzle,
  prisma: (tables: number): string[] => [prisma(tables).join('\n\n')],
  history,
} as const;

export type MigrationStyle = keyof typeof MIGRATIONS;

const TABLES_PER_ENUM = 8;
const LABELS = `'draft', 'active', 'paused', 'archived'`;

const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i);
const enumOf = (table: number): number => Math.floor(table / TABLES_PER_ENUM);
const enumsOf = (tables: number): number[] => upTo(enumOf(tables - 1) + 1);

/** Most tables reference `t0`, as they would reference the users, and all but the first two reference another one. */
function referencesOf(table: number): (readonly [column: string, to: number])[] {
  return [
    ...(table % 6 === 0 ? [] : [['owner', 0] as const]),
    ...(table < 2 ? [] : [['parent', table >> 1] as const]),
  ];
}

/** Drizzle Kit's statements: 296 for 60 tables. */
function drizzle(tables: number): string[] {
  const keys = ['uuid PRIMARY KEY DEFAULT gen_random_uuid()', 'serial PRIMARY KEY'];
  const keyOf = (table: number): number => (table % 3 === 2 ? 1 : 0);
  const referenceTo = (table: number): string => (keyOf(table) === 0 ? 'uuid' : 'integer');
  const optional = [
    '"description" text',
    `"settings" jsonb DEFAULT '{}'::jsonb NOT NULL`,
    '"amount" numeric(12, 2)',
    '"is_public" boolean DEFAULT false NOT NULL',
    '"position" integer DEFAULT 0 NOT NULL',
    '"tags" text[]',
  ];
  const create = (i: number): string => `CREATE TABLE IF NOT EXISTS "t${i}" (
	"id" ${keys[keyOf(i)]} NOT NULL,
	"name" varchar(255) NOT NULL,
	"owner_id" uuid,
	"parent_id" ${referenceTo(i >> 1)},
	"status" "status${enumOf(i)}" DEFAULT 'draft' NOT NULL,
	${optional.slice(i % 4, 3 + (i % 4)).join(',\n\t')},
	"created_at" timestamp with time zone DEFAULT now() NOT NULL,
	"updated_at" timestamp DEFAULT now() NOT NULL,
	CONSTRAINT "t${i}_name_unique" UNIQUE("name")
);`;
  const reference = (i: number, column: string, to: number): string => `DO $$ BEGIN
 ALTER TABLE "t${i}" ADD CONSTRAINT "t${i}_${column}_id_t${to}_id_fk" FOREIGN KEY ("${column}_id") REFERENCES "public"."t${to}"("id") ON DELETE cascade ON UPDATE no action;
EXCEPTION
 WHEN duplicate_object THEN null;
END $$;`;
  return [
    ...enumsOf(tables).map((i) => `CREATE TYPE "public"."status${i}" AS ENUM(${LABELS});`),
    ...upTo(tables).map(create),
    ...upTo(tables).flatMap((i) => referencesOf(i).map(([column, to]) => reference(i, column, to))),
    ...upTo(tables).flatMap((i) => [
      `CREATE INDEX IF NOT EXISTS "t${i}_parent_idx" ON "t${i}" USING btree ("parent_id");`,
      `CREATE INDEX IF NOT EXISTS "t${i}_owner_idx" ON "t${i}" USING btree ("owner_id","created_at");`,
    ]),
  ];
}

function prisma(tables: number): string[] {
  const create = (i: number): string => `-- CreateTable
CREATE TABLE "t${i}" (
    "id" SERIAL NOT NULL,
    "name" TEXT NOT NULL,
    "ownerId" INTEGER,
    "parentId" INTEGER,
    "status" "Status${enumOf(i)}" NOT NULL DEFAULT 'draft',
    "price" DECIMAL(65,30),
    "metadata" JSONB,
    "isPublic" BOOLEAN NOT NULL DEFAULT false,
    "createdAt" TIMESTAMP(3) NOT NULL DEFAULT CURRENT_TIMESTAMP,
    "deletedAt" TIMESTAMP(3),

    CONSTRAINT "t${i}_pkey" PRIMARY KEY ("id")
);`;
  const reference = (i: number, column: string, to: number): string => `-- AddForeignKey
ALTER TABLE "t${i}" ADD CONSTRAINT "t${i}_${column}Id_fkey" FOREIGN KEY ("${column}Id") REFERENCES "t${to}"("id") ON DELETE SET NULL ON UPDATE CASCADE;`;
  return [
    ...enumsOf(tables).map((i) => `-- CreateEnum\nCREATE TYPE "Status${i}" AS ENUM (${LABELS});`),
    ...upTo(tables).map(create),
    ...upTo(tables).flatMap((i) => [
      `-- CreateIndex\nCREATE UNIQUE INDEX "t${i}_name_key" ON "t${i}"("name");`,
      `-- CreateIndex\nCREATE INDEX "t${i}_ownerId_createdAt_idx" ON "t${i}"("ownerId", "createdAt");`,
    ]),
    ...upTo(tables).flatMap((i) => referencesOf(i).map(([column, to]) => reference(i, column, to))),
  ];
}

/** Many small migrations that alter existing tables. Each is a transaction, and records itself in a table. */
function history(tables: number): string[] {
  const creation = (i: number): string[] => [
    `CREATE TABLE t${i} (id bigserial PRIMARY KEY, title varchar(100), hits integer, legacy text, created_at timestamptz NOT NULL DEFAULT now())`,
  ];
  const additions = (i: number): string[] => [
    `ALTER TABLE t${i} ADD COLUMN state text NOT NULL DEFAULT 'new'`,
    `ALTER TABLE t${i} ADD COLUMN parent_id bigint REFERENCES t${i >> 1}`,
    `CREATE INDEX ON t${i} (parent_id)`,
    `ALTER TABLE t${i} RENAME COLUMN title TO name`,
  ];
  const corrections = (i: number): string[] => [
    `UPDATE t${i} SET name = legacy WHERE name IS NULL`,
    `ALTER TABLE t${i} ALTER COLUMN name SET NOT NULL, DROP COLUMN legacy`,
    i % 2 === 0
      ? `ALTER TABLE t${i} ALTER COLUMN hits TYPE bigint`
      : `ALTER TABLE t${i} ADD CHECK (hits >= 0)`,
  ];
  const migrations = [creation, additions, corrections].flatMap((each) => upTo(tables).map(each));
  return [
    'CREATE TABLE migrations (version integer PRIMARY KEY)',
    ...migrations.flatMap((statements, version) => [
      'BEGIN',
      ...statements,
      `INSERT INTO migrations VALUES (${version})`,
      'COMMIT',
    ]),
  ];
}
