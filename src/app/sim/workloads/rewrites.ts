/**
 * A workload that tests online schema changes. It rewrites and indexes a plain table and a partitioned one while their
 * rows change, cancels some of these statements, and copies a database. Another client repeats a statement
 * whose node has failed, so that it resumes the copy.
 *
 * Each transaction makes the same change in a third table, which is never altered. In every snapshot, the tables and
 * their indexes must have the rows of that witness. One kind of rewrite adds 1 to a column, so that column counts the
 * rewrites that took effect. In the end, every stored key must belong to an index that exists or was discarded.
 */
import { must } from '../../../../base/assert.ts';
import type { Random } from '../../../../base/env/env.ts';
import { TABLES_SPAN, indexPrefix, indexPrefixOf } from '../../../../base/kv/keyspace.ts';
import { formatKey, type Key } from '../../../../base/span.ts';
import { TS_MAX, TS_ZERO, type Timestamp } from '../../../../base/timestamp.ts';
import { NEW_SLOT_MARKER } from '../../../../sql/catalog/replication/slot-rows.ts';
import {
  GARBAGE_SPAN,
  LOAD_SPAN,
  isDescriptorKey,
  stepKeyOf,
} from '../../../../sql/catalog/store/catalog-keys.ts';
import { decodeDescriptor, decodeGarbage } from '../../../../sql/catalog/store/descriptor-codec.ts';
import { fromKv } from '../../../../sql/errors/from-kv.ts';
import { indexesOf } from '../../../../sql/objects/database/contents.ts';
import { decodeLoad, discardLoad } from '../../../../sql/objects/table/indexes/load-records.ts';
import { SimClient, type ClientOutcome } from '../client.ts';
import type { Workload, WorkloadContext } from '../workload.ts';

const KEYS = 60;
const ALTERED = ['rewritten', 'rewritten_parts'];
const TABLES = ['rewrite_witness', ...ALTERED];
const COLUMNS =
  'id integer PRIMARY KEY, n integer NOT NULL CHECK (n >= 0), rewrites integer NOT NULL';
/** Each condition is true for all rows, and selects another index. */
const INDEX_CONDITIONS = ['true', 'n BETWEEN 0 AND 1000000', 'u BETWEEN -1000000 AND 1000000'];
const COUNTED = 'ALTER rewrites TYPE integer USING rewrites + 1';
const TEMPLATE = 'rewrite_template';
const DATABASE_COPIES_MAX = 2;
/** An object is missing or already exists, the database is in use, or the statement has timed out. */
const SCHEMA_ERRORS = [
  '42701',
  '42703',
  '42704',
  '42P04',
  '42P07',
  '42P16',
  '55000',
  '55006',
  '57014',
];

/** Bounds the number of statements of one kind that have taken effect. */
class Tally {
  least = 0;
  most = 0;

  async count(statement: () => Promise<ClientOutcome<unknown>>): Promise<void> {
    this.most++;
    const { kind } = await statement();
    if (kind === 'ok') this.least++;
    else if (kind === 'fail') this.most--;
  }
}

/** Row 0 of each altered table counts its rewrites, and the updates of that row outside a transaction block. */
type Tallies = ReadonlyMap<string, { readonly rewrites: Tally; readonly updates: Tally }>;

interface SchemaChange {
  readonly client: SimClient;
  readonly table: string;
  readonly text: string;
}

export function rewrites(): Workload {
  const tallies: Tallies = new Map(
    ALTERED.map((name) => [name, { rewrites: new Tally(), updates: new Tally() }]),
  );
  const altering = new Set<SchemaChange>();
  const alter = async (change: SchemaChange, random: Random): Promise<void> => {
    altering.add(change);
    await changeSchema(change, random, tallies).finally(() => {
      if (!change.client.isLost) altering.delete(change);
    });
  };
  return {
    name: 'rewrites',
    clients: 5,
    sizes: { onlineRowsMin: 10, sortedRows: 12, pageRows: 16, copyCheckpointMs: 0 },
    usesCommits: true,

    async setUp(client, context) {
      await client.query(`
        CREATE TABLE rewrite_witness (${COLUMNS}, u integer UNIQUE);
        CREATE TABLE rewritten (${COLUMNS}, u integer UNIQUE);
        CREATE TABLE rewritten_parts (${COLUMNS}, u integer) PARTITION BY HASH (id);
        CREATE TABLE rewritten_0 PARTITION OF rewritten_parts FOR VALUES WITH (MODULUS 2, REMAINDER 0);
        CREATE TABLE rewritten_1 PARTITION OF rewritten_parts FOR VALUES WITH (MODULUS 2, REMAINDER 1)`);
      for (const table of TABLES) await client.query(fill(table));
      await client.query(`CREATE DATABASE ${TEMPLATE}`);
      await inDatabase(
        client,
        context,
        TEMPLATE,
        `CREATE TABLE t (${COLUMNS}, u integer UNIQUE); ${fill('t')}`,
      );
    },

    splits: (random) => [`ALTER TABLE rewritten SPLIT AT VALUES (${random.int(0, KEYS)})`],

    async step(client, context) {
      const { random } = context;
      const table = pick(random, ALTERED);
      const kind = random.next();
      const lost = [...altering].find((each) => each.client.isLost);
      if (lost !== undefined) {
        altering.delete(lost);
        await alter({ ...lost, client }, random);
      } else if (kind < 0.45) await changeRows(client, random);
      else if (kind < 0.7) {
        const text = `UPDATE ${table} SET n = n + 1 WHERE id = 0`;
        await must(tallies.get(table)).updates.count(() => client.single(text));
      } else if (kind < 0.8)
        await client.transaction(() => checkSnapshot(client, context, tallies));
      else if (altering.size === 0 || random.next() < 0.05) {
        // A concurrent change voids the checkpoints of the others, and may make them start over, so it is rare.
        await alter({ client, table, text: drawChange(random, table) }, random);
      }
    },

    async finish(client, { cluster, commits }) {
      // This does the work of the garbage sweeper, which the simulator runs only beside backups.
      for (const { key } of commits.rowsAt(LOAD_SPAN, TS_MAX)) {
        if (commits.valueAt(stepKeyOf(key), TS_MAX) === undefined) continue;
        await discardLoad(must(cluster.kv(client.node)), key).catch((error: unknown) => {
          throw fromKv(error);
        });
      }
    },

    async check(client, context) {
      await client.query('BEGIN');
      await checkSnapshot(client, context, tallies);
      await client.query('COMMIT');
      await checkDatabases(client, context);
      checkNoOrphans(context);
    },
  };
}

function pick<T>(random: Random, from: readonly T[]): T {
  return must(from[random.int(0, from.length - 1)]);
}

function fill(table: string): string {
  return `INSERT INTO ${table} SELECT g, g, 0, g FROM generate_series(0, ${KEYS}) g`;
}

async function changeRows(client: SimClient, random: Random): Promise<void> {
  const [id, other, n] = [random.int(1, KEYS), random.int(1, KEYS), random.int(0, 99)];
  const change = pick(random, [
    (table: string) => `INSERT INTO ${table} (id, n, rewrites, u)
      SELECT g, ${n}, rewrites, g + ${KEYS * n} FROM ${table}, generate_series(${id}, ${id + 3}) g
      WHERE id = 0 AND g NOT IN (SELECT id FROM ${table})`,
    (table: string) => `UPDATE ${table} SET n = ${n} WHERE id BETWEEN ${id} AND ${other}`,
    (table: string) => `UPDATE ${table} SET id = ${other} WHERE id = ${id}`,
    (table: string) => `DELETE FROM ${table} WHERE id IN (${id}, ${other})`,
    // The rows between the two ids exchange their unique values.
    (table: string) => `UPDATE ${table} SET u = -u WHERE id BETWEEN ${id} AND ${other};
      UPDATE ${table} SET u = (SELECT min(-u) + max(-u) FROM ${table} WHERE u < 0) + u WHERE u < 0`,
  ]);
  await client.transaction(async () => {
    for (const table of TABLES) await client.query(change(table));
  }, ['23505']);
}

function drawChange(random: Random, table: string): string {
  const alter = `ALTER TABLE ${table}`;
  const type = pick(random, ['integer', 'bigint', 'numeric']);
  const counted = `${alter} ${COUNTED}`;
  return pick(random, [
    counted,
    counted,
    `${counted}, ALTER u TYPE ${type}`,
    `${alter} ALTER n TYPE ${type}`,
    `ALTER TABLE rewritten ALTER id TYPE ${type}`,
    `${alter} DROP CONSTRAINT IF EXISTS ${table}_pkey, ADD PRIMARY KEY (${pick(random, ['id', 'u, id'])})`,
    'ALTER TABLE rewritten DROP CONSTRAINT rewritten_pkey',
    `${alter} DROP COLUMN IF EXISTS tag, ADD COLUMN tag float8 DEFAULT random()`,
    `ALTER TABLE rewritten ADD COLUMN number serial UNIQUE`,
    `ALTER TABLE rewritten DROP COLUMN number`,
    `CREATE INDEX ${table}_n ON ${table} (n) INCLUDE (rewrites)`,
    `DROP INDEX ${table}_n`,
    `REINDEX TABLE ${table}`,
    `CREATE DATABASE rewrite_copy_${random.int(1, DATABASE_COPIES_MAX)} TEMPLATE ${TEMPLATE}`,
  ]);
}

async function changeSchema(
  { client, table, text }: SchemaChange,
  random: Random,
  tallies: Tallies,
): Promise<void> {
  const isCanceled = random.next() < 0.15;
  if (isCanceled) await client.query(`SET statement_timeout = ${random.int(1, 100)}`);
  const run = (): Promise<ClientOutcome<unknown>> =>
    client.single(text, [...SCHEMA_ERRORS, '72000']);
  await (text.includes(COUNTED) ? must(tallies.get(table)).rewrites.count(run) : run());
  if (isCanceled) await client.query('RESET statement_timeout');
}

/** Must be called inside a transaction block that has no snapshot yet. */
async function checkSnapshot(
  client: SimClient,
  { fail }: WorkloadContext,
  tallies: Tallies,
): Promise<void> {
  const due = new Map(
    [...tallies].map(([table, each]) => [table, [each.rewrites.least, each.updates.least]]),
  );
  const rowsOf = async (table: string, condition: string): Promise<string> => {
    const rows = await client.query(`SELECT id, n, u FROM ${table} WHERE ${condition}`);
    return rows
      .filter(([id]) => id !== '0')
      .map(String)
      .sort()
      .join(' ');
  };
  const expected = await rowsOf('rewrite_witness', 'true');
  for (const [table, tally] of tallies) {
    for (const condition of INDEX_CONDITIONS) {
      const found = await rowsOf(table, condition);
      if (found !== expected)
        fail(
          `rewrites: ${table} WHERE ${condition} has the rows [${found}] instead of [${expected}]`,
        );
    }
    const counts = await client.query(
      `SELECT rewrites, sum(n) FILTER (WHERE id = 0) FROM ${table} WHERE n BETWEEN 0 AND 1000000 GROUP BY rewrites`,
    );
    if (counts.length !== 1) fail(`rewrites: only some rows of ${table} were rewritten`);
    for (const [i, name] of (['rewrites', 'updates'] as const).entries()) {
      const [count, least] = [Number(counts[0]?.[i]), must(due.get(table)?.[i])];
      if (count < least || count > tally[name].most)
        fail(
          `rewrites: ${table} shows ${count} ${name}, but had between ${least} and ${tally[name].most}`,
        );
    }
  }
}

async function inDatabase(
  { node }: SimClient,
  { cluster }: WorkloadContext,
  database: string,
  text: string,
): Promise<string> {
  const client = await SimClient.connect(cluster.world, cluster, node, [], database);
  return (await client.query(text).finally(() => client.close())).join(' ');
}

async function checkDatabases(client: SimClient, context: WorkloadContext): Promise<void> {
  const text = `SELECT count(*), sum(n), (SELECT sum(id) FROM t WHERE u BETWEEN 0 AND ${KEYS}) FROM t`;
  const expected = await inDatabase(client, context, TEMPLATE, text);
  for (const [name] of await client.query(
    "SELECT datname FROM pg_database WHERE datname LIKE 'rewrite_copy%'",
  )) {
    const found = await inDatabase(client, context, name ?? '', text);
    if (found !== expected)
      context.fail(`rewrites: database ${name} has ${found} instead of ${expected}`);
  }
}

/** Checks that each key was written to an index that exists now, or before that index was discarded. */
function checkNoOrphans({ commits, fail }: WorkloadContext): void {
  const end = (TS_MAX - 1) as Timestamp;
  const usableUntil = new Map<Key | undefined, Timestamp>();
  // An interrupted restore may still wait for the sweeper. The backup checker verifies later that its load ends.
  for (const { value } of commits.rowsAt(LOAD_SPAN, TS_MAX)) {
    for (const { tableId, indexId } of decodeLoad(value))
      usableUntil.set(indexPrefix(tableId, indexId), TS_MAX);
  }
  for (const { ts, value } of commits.changesIn([GARBAGE_SPAN], TS_ZERO, end)) {
    const index = value && decodeGarbage(value);
    if (index !== undefined) usableUntil.set(indexPrefix(index.tableId, index.indexId), ts);
  }
  for (const key of commits.keys().filter(isDescriptorKey)) {
    const value = commits.valueAt(key, TS_MAX);
    const table = value && decodeDescriptor(value);
    for (const { id } of table?.kind === 'table' ? indexesOf(table) : []) {
      const prefix = indexPrefix(must(table).id, id);
      if ((usableUntil.get(prefix) ?? TS_MAX) < TS_MAX)
        fail(`rewrites: index ${formatKey(prefix)} is in use, but was discarded`);
      usableUntil.set(prefix, TS_MAX);
    }
  }
  for (const { key, ts } of commits.changesIn([TABLES_SPAN], TS_ZERO, end)) {
    if (key !== NEW_SLOT_MARKER && ts > (usableUntil.get(indexPrefixOf(key)) ?? TS_ZERO))
      fail(`rewrites: key ${formatKey(key)} was written at ${ts}, and belongs to no index`);
  }
}
