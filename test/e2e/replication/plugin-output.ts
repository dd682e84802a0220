/**
 * Runs the same transactions on PostgreSQL 15 and Quorate, and compares what the output plugins print. LSNs, xids,
 * times and OIDs are masked, and empty transactions are left out. Every transaction writes in the order in which
 * Quorate sends rows: deletes, updates and inserts, each by table and key. replication.test.ts runs this test.
 */
import fs from 'node:fs';
import { it } from 'vitest';
import { wantsProgram } from '../../support/real-postgres.ts';
import type { Database, Servers } from './servers.ts';
import { CREATE_SAMPLES, SAMPLE_COLUMNS, insertSamples } from './type-samples.ts';

const WAL2JSON = '/usr/lib/postgresql/15/lib/wal2json.so';
/** OIDs from this one on differ between servers. */
const FIRST_USER_OID = 16_384;
/** The binary formats of arrays and composite values contain the OIDs of types. */
const BUILT_IN_COLUMNS = SAMPLE_COLUMNS.filter(({ isBuiltIn }) => isBuiltIn).map(
  ({ name }) => name,
);
const ODD = '"My Schema"."a ""b"".c"';

const SCHEMA = `
  ${CREATE_SAMPLES};
  CREATE TABLE plain (n int NOT NULL DEFAULT 5, id int PRIMARY KEY, note varchar(20) DEFAULT 'none',
                      twice int GENERATED ALWAYS AS (n * 2) STORED);
  CREATE TABLE whole (id int PRIMARY KEY, note text, price numeric(6, 2));
  ALTER TABLE whole REPLICA IDENTITY FULL;
  CREATE TABLE indexed (id int PRIMARY KEY, code text NOT NULL UNIQUE, n int);
  ALTER TABLE indexed REPLICA IDENTITY USING INDEX indexed_code_key;
  CREATE TABLE keyless (n int, note text);
  CREATE TABLE parted (id int PRIMARY KEY, note text) PARTITION BY RANGE (id);
  CREATE TABLE parted_low (LIKE parted);
  ALTER TABLE parted ATTACH PARTITION parted_low FOR VALUES FROM (0) TO (10);
  CREATE TABLE parted_high (note text, id int NOT NULL);
  ALTER TABLE parted ATTACH PARTITION parted_high DEFAULT;
  CREATE SCHEMA "My Schema";
  CREATE TABLE ${ODD} ("select" int, "Ż ""q""" text, PRIMARY KEY ("Ż ""q""", "select"));
  CREATE PUBLICATION everything FOR ALL TABLES;
  CREATE PUBLICATION roots FOR TABLE parted WITH (publish_via_partition_root = true);
  CREATE PUBLICATION built_in FOR TABLE samples (id, ${BUILT_IN_COLUMNS.join()}), whole, indexed;
  CREATE PUBLICATION filtered FOR TABLE whole WHERE (price > 2), plain (id, note) WHERE (id <> 2);
  CREATE PUBLICATION inserts FOR TABLES IN SCHEMA "My Schema", TABLE indexed WITH (publish = 'insert')`;

const TRANSACTIONS = [
  insertSamples(0),
  'UPDATE samples SET c_int4 = 1 WHERE id = 6',
  "INSERT INTO plain VALUES (1, 1, 'one'), (2, 2, NULL), (3, 3, 'it''s')",
  `INSERT INTO whole VALUES (1, 'a', 1), (2, NULL, 2.5), (3, 'c', NULL);
   INSERT INTO indexed VALUES (1, 'a', 1), (2, 'b', NULL);
   INSERT INTO keyless VALUES (1, NULL)`,
  `DELETE FROM plain WHERE id = 1; UPDATE plain SET note = 'two' WHERE id = 2;
   UPDATE plain SET n = 30 WHERE id = 3; INSERT INTO plain (id) VALUES (4)`,
  // The first row enters the row filter, and the second leaves it.
  'UPDATE whole SET price = 3 WHERE id = 1; UPDATE whole SET price = 0 WHERE id = 2',
  "UPDATE whole SET note = 'changed' WHERE id = 1",
  'DELETE FROM whole WHERE id = 1; DELETE FROM whole WHERE id = 3',
  'UPDATE indexed SET n = 5 WHERE id = 1',
  "UPDATE indexed SET code = 'z' WHERE id = 1",
  'DELETE FROM indexed WHERE id = 2',
  "INSERT INTO parted VALUES (1, 'low'), (11, 'high')",
  "UPDATE parted SET note = 'higher' WHERE id = 11",
  'UPDATE parted SET id = 12 WHERE id = 1',
  `INSERT INTO ${ODD} VALUES (1, 'x')`,
  `DELETE FROM ${ODD}`,
  'BEGIN; DELETE FROM plain; ROLLBACK',
  'ALTER TABLE plain ADD added date',
  "INSERT INTO plain VALUES (5, 5, 'five', DEFAULT, '2024-02-03')",
  'ALTER TABLE plain DROP added; ALTER TABLE plain RENAME note TO remark',
  'ALTER TABLE plain ADD after_gap int',
  'UPDATE plain SET n = 0 WHERE id = 3',
  'ALTER TABLE keyless REPLICA IDENTITY FULL',
  'UPDATE keyless SET n = 2',
  'TRUNCATE keyless',
  'TRUNCATE whole, indexed',
  'TRUNCATE parted',
];

const WAL2JSON_OPTIONS = [
  '',
  'include-xids=1 include-timestamp=1 include-lsn=1',
  'include-schemas=0 include-types=0',
  'include-typmod=0 include-pk=1',
  'include-not-null=1 include-default=1 include-column-positions=1',
  'include-domain-data-type=1 add-tables=public.samples',
  'include-type-oids=1 filter-tables=*.samples',
  'actions=insert,truncate add-tables=public.whole,*.keyless',
];

/** Each entry lists options as `name=value`, separated by spaces. */
const OPTIONS: Readonly<Record<string, readonly string[]>> = {
  pgoutput: [
    'proto_version=1 publication_names=everything',
    'proto_version=2 publication_names=built_in binary=true streaming=on',
    'proto_version=3 publication_names=roots,inserts messages=true',
    'proto_version=1 publication_names=filtered',
  ],
  test_decoding: ['', 'include-xids=0 skip-empty-xacts=1', 'include-timestamp=1'],
  wal2json: [
    ...WAL2JSON_OPTIONS,
    'pretty-print=1 include-xids=1 include-pk=1',
    'write-in-chunks=1',
    ...WAL2JSON_OPTIONS.map((options) => `format-version=2 ${options}`),
    'format-version=2 include-transaction=0',
  ],
};

const TIME = String.raw`\d{4}-\d\d-\d\d \d\d:\d\d:\d\d(?:\.\d+)?\+00`;
const VARYING = new RegExp(
  [
    String.raw`(?<=^BEGIN |^COMMIT |"xid": ?)\d+`,
    String.raw`(?<="(?:next)?lsn": ?")[\dA-F]+/[\dA-F]+`,
    String.raw`(?<=\(at |"timestamp": ?")${TIME}`,
  ].join('|'),
  'gm',
);
const EMPTY_TRANSACTION =
  /^BEGIN.*\nCOMMIT.*\n|^\{"action":"B".*\n\{"action":"C".*\n|^\{[^[{]*"change": ?\[\s*\]\s*\}\n/gm;

/** Returns the text of a plugin with one column on each line, so that a difference is easy to see. */
function maskText(messages: readonly Buffer[]): string {
  return messages
    .map((message) => `${message.toString()}\n`)
    .join('')
    .replace(VARYING, '?')
    .replace(EMPTY_TRANSACTION, '')
    .replace(/,(?=["{])| (?=\w+\[)/g, '$&\n  ');
}

class MessageReader {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.#at === this.#bytes.length;
  }

  take(length: number): Buffer {
    return this.#bytes.subarray(this.#at, (this.#at += length));
  }

  int(length: number): number {
    return this.take(length).readIntBE(0, length);
  }

  string(): string {
    return this.take(this.#bytes.indexOf(0, this.#at) + 1 - this.#at)
      .toString()
      .slice(0, -1);
  }

  list<T>(countLength: number, read: (index: number) => T): T[] {
    return Array.from({ length: this.int(countLength) }, (_, i) => read(i));
  }
}

/**
 * Returns pgoutput's messages as text. PostgreSQL repeats a Relation message after any cache invalidation, so each
 * change is shown with the description that is in effect, and the Relation messages themselves are not.
 */
function maskPgoutput(messages: readonly Buffer[]): string {
  const types = new Map<number, string>();
  const relations = new Map<number, { readonly head: string; readonly columns: string[] }>();
  const lines = messages.flatMap((message): string[] => {
    const input = new MessageReader(message);
    const kind = input.take(1).toString();
    if (kind === 'B' || kind === 'C') return [`${kind}, ${message.length} bytes`];
    if (kind === 'T') {
      const [count, flags] = [input.int(4), input.int(1)];
      const tables = Array.from({ length: count }, () => relations.get(input.int(4))?.head);
      return [`T ${flags} ${tables.join()}`];
    }
    const oid = input.int(4);
    if (kind === 'Y') types.set(oid, `${input.string()}.${input.string()}`);
    if (kind === 'R') {
      const head = `${input.string()}.${input.string()} ${input.take(1).toString()}`;
      const columns = input.list(2, () => {
        const [flags, name, type, modifier] = [
          input.int(1),
          input.string(),
          input.int(4),
          input.int(4),
        ];
        return `${name} ${flags} ${type < FIRST_USER_OID ? type : types.get(type)} ${modifier}`;
      });
      relations.set(oid, { head, columns });
    }
    if (kind === 'Y' || kind === 'R') return [];
    const relation = relations.get(oid);
    const change = [`${kind} ${relation?.head}`];
    while (!input.isAtEnd) {
      const tuple = input.take(1).toString();
      const values = input.list(2, (i) => {
        const format = input.take(1).toString();
        const value = 'tb'.includes(format) ? input.take(input.int(4)) : undefined;
        const text = value?.toString(format === 'b' ? 'hex' : 'utf8') ?? '';
        return `  ${tuple} ${relation?.columns[i]}: ${format} ${text}`;
      });
      change.push(...values);
    }
    return change;
  });
  return lines.join('\n');
}

async function outputOf(database: Database, plugin: string, options: string): Promise<string> {
  const pairs = options.split(/[ =]/).filter((word) => word !== '');
  const rows = await database.query(
    `SELECT data FROM pg_logical_slot_peek_binary_changes(
       'output_${plugin}', NULL, NULL ${pairs.map((word) => `, '${word}'`).join('')})`,
  );
  const messages = rows.map(([data]) => Buffer.from(String(data).slice(2), 'hex'));
  return plugin === 'pgoutput' ? maskPgoutput(messages) : maskText(messages);
}

export function testPluginOutput(shared: () => Servers): void {
  const whyMissing = fs.existsSync(WAL2JSON)
    ? undefined
    : 'postgresql-15-wal2json is not installed';
  const hasWal2json = wantsProgram("the comparison of wal2json's output", whyMissing);
  const plugins = Object.entries(OPTIONS).filter(([name]) => name !== 'wal2json' || hasWal2json);

  it('the output plugins print what they print in PostgreSQL', async ({ expect }) => {
    const prepare = async (server: 'quorate' | '15'): Promise<Database> => {
      const database = await shared().createDatabase(server, 'output');
      await database.query(SCHEMA);
      for (const [name] of plugins)
        await database.query(
          `SELECT pg_create_logical_replication_slot('output_${name}', '${name}')`,
        );
      for (const sql of TRANSACTIONS) await database.query(sql);
      return database;
    };
    const databases = await Promise.all([prepare('quorate'), prepare('15')]);
    for (const [plugin, optionLists] of plugins) {
      for (const options of optionLists) {
        const [ours, theirs] = await Promise.all(
          databases.map((database) => outputOf(database, plugin, options)),
        );
        expect(theirs, `${plugin} ${options}`).toMatch(/samples|whole|parted/);
        expect.soft(ours, `${plugin} ${options}`).toBe(theirs);
      }
      for (const database of databases)
        await database.query(`SELECT pg_drop_replication_slot('output_${plugin}')`);
    }
  });
}
