/**
 * Reads two replication slots again and again, at any node and from different positions, while a published table and
 * its definition change. Every read must repeat the transactions of earlier reads with the same LSNs and bytes
 * (SLOT-1), without gaps, and without those that were confirmed. In the end, both slots must have sent the same
 * transactions, and those must add up to the table.
 */
import { must } from '../../../../base/assert.ts';
import { formatLsn, parseLsn } from '../../../../sql/catalog/replication/lsn.ts';
import type { SimClient } from '../client.ts';
import type { Workload, WorkloadContext } from '../workload.ts';
import { changeTable, createChangedTable } from './table-changes.ts';

const TABLE = 'streamed';
/** Another client is reading the slot. */
const SLOT_IN_USE = '55006';
const READ_SHARE = 0.5;

interface Transaction {
  readonly endLsn: bigint;
  /** Each message's LSN and bytes. */
  readonly messages: readonly (readonly [lsn: bigint, bytes: Buffer])[];
}

interface JsonRecord {
  readonly action: string;
  readonly columns?: readonly { readonly name: string; readonly value: unknown }[];
  readonly identity?: JsonRecord['columns'];
}

class SlotReader {
  readonly #plugin: string;
  readonly #options: string;
  /** Every transaction that any read has returned, in order. */
  readonly seen: Transaction[] = [];
  /** The slot has certainly confirmed the first `#confirmed` of them, and possibly the first `#offered`. */
  #confirmed = 0;
  #offered = 0;

  constructor(plugin: string, options: string) {
    this.#plugin = plugin;
    this.#options = options;
  }

  async create(client: SimClient): Promise<void> {
    await client.query(
      `SELECT pg_create_logical_replication_slot('${this.#plugin}', '${this.#plugin}')`,
    );
  }

  /** Returns whether the slot answered. */
  async read(client: SimClient, context: WorkloadContext, limit: number | null): Promise<boolean> {
    const [confirmed, known] = [this.#confirmed, this.seen.length];
    const outcome = await client.single(
      `SELECT lsn, encode(data, 'hex')
       FROM pg_logical_slot_peek_binary_changes('${this.#plugin}', NULL, ${limit}, ${this.#options})`,
      [SLOT_IN_USE],
    );
    if (outcome.kind !== 'ok') return false;
    const transactions = transactionsOf(outcome.value.rows);
    const first = transactions[0];
    const newest = known > this.#offered ? must(this.seen[known - 1]).endLsn : 0n;
    if ((limit === null || first === undefined) && (transactions.at(-1)?.endLsn ?? 0n) < newest)
      context.fail(`slot ${this.#plugin} no longer has the transaction at ${formatLsn(newest)}`);
    if (first === undefined) return true;
    const start = this.seen.filter(({ endLsn }) => endLsn < first.endLsn).length;
    const where = (lsn: bigint): string => `slot ${this.#plugin} at ${formatLsn(lsn)}`;
    if (start < confirmed) context.fail(`${where(first.endLsn)} repeated a confirmed transaction`);
    if (start > this.#offered) context.fail(`${where(first.endLsn)} skipped a transaction`);
    for (const [i, now] of transactions.entries()) {
      const before = (this.seen[start + i] ??= now);
      if (describe(now) === describe(before)) continue;
      context.fail(`${where(now.endLsn)} sent\n${describe(now)}\nand before\n${describe(before)}`);
    }
    return true;
  }

  async confirm(client: SimClient, { random }: WorkloadContext): Promise<void> {
    const count = random.int(this.#offered, this.seen.length);
    const last = this.seen[count - 1];
    if (last === undefined || count === this.#confirmed) return;
    this.#offered = count;
    const outcome = await client.single(
      `SELECT pg_replication_slot_advance('${this.#plugin}', '${formatLsn(last.endLsn)}')`,
      // The position is below the slot's if another client has advanced it meanwhile.
      [SLOT_IN_USE, '55000'],
    );
    if (outcome.kind === 'ok') this.#confirmed = Math.max(this.#confirmed, count);
  }
}

/** Groups messages by transaction. It leaves out pgoutput's Relation messages, which each read sends again. */
function transactionsOf(rows: readonly (readonly (string | null)[])[]): Transaction[] {
  const transactions: Transaction[] = [];
  let messages: Transaction['messages'][number][] = [];
  for (const [text, hex] of rows) {
    const [lsn, bytes] = [must(parseLsn(text ?? '')), Buffer.from(hex ?? '', 'hex')];
    const head = bytes.latin1Slice(0, Math.min(bytes.length, 13));
    if (!head.startsWith('R')) messages.push([lsn, bytes]);
    if (!head.startsWith('C') && head !== '{"action":"C"') continue;
    transactions.push({ endLsn: lsn, messages });
    messages = [];
  }
  return transactions;
}

function describe({ messages }: Transaction): string {
  return messages.map(([lsn, bytes]) => `${formatLsn(lsn)} ${bytes.toString('hex')}`).join('\n');
}

/** Applies the records of wal2json, and returns each row's id and code. */
function replay(transactions: readonly Transaction[], { fail }: WorkloadContext): string[] {
  const keyOf = (columns: JsonRecord['columns']): string =>
    ['id', 'code'].map((name) => columns?.find((each) => each.name === name)?.value).join();
  const rows: string[] = [];
  for (const [, bytes] of transactions.flatMap(({ messages }) => messages)) {
    const { action, columns, identity } = JSON.parse(bytes.toString()) as JsonRecord;
    if (action === 'T') rows.length = 0;
    if (identity !== undefined) {
      const at = rows.indexOf(keyOf(identity));
      if (at < 0) fail(`a slot changed a row that it never inserted: ${bytes.toString()}`);
      rows.splice(at, 1);
    }
    if (columns !== undefined) rows.push(keyOf(columns));
  }
  return rows.sort();
}

export function slots(): Workload {
  const binary = new SlotReader(
    'pgoutput',
    `'proto_version', '1', 'publication_names', '${TABLE}'`,
  );
  const json = new SlotReader('wal2json', `'format-version', '2', 'add-tables', '*.${TABLE}'`);
  return {
    name: 'slots',
    clients: 3,
    async setUp(client) {
      await createChangedTable(client, TABLE);
      await client.query(`ALTER TABLE ${TABLE} REPLICA IDENTITY FULL`);
      await client.query(`CREATE PUBLICATION ${TABLE} FOR TABLE ${TABLE}`);
      for (const reader of [binary, json]) await reader.create(client);
    },
    async step(client, context) {
      const { random } = context;
      if (random.next() >= READ_SHARE) return changeTable(client, random, TABLE);
      const reader = random.next() < 0.5 ? binary : json;
      await reader.read(client, context, random.next() < 0.5 ? null : random.int(1, 30));
      if (random.next() < 0.5) await reader.confirm(client, context);
    },
    async check(client, context) {
      // The lock of a node that has died can outlast the faults.
      for (const reader of [binary, json])
        while (!(await reader.read(client, context, null)) && !client.isLost)
          await context.pause(1000);
      const rows = await client.query(`SELECT id, code FROM ${TABLE}`);
      const [ofBinary, ofJson] = [binary, json].map(({ seen }) =>
        seen.map(({ endLsn }) => formatLsn(endLsn)).join(' '),
      );
      if (ofBinary !== ofJson)
        context.fail(`pgoutput sent the commits ${ofBinary}, but wal2json sent ${ofJson}`);
      const [found, expected] = [replay(json.seen, context), rows.map(String).sort()];
      if (found.join(' ') === expected.join(' ')) return;
      context.fail(
        `a slot gave the rows ${found.join(' ')}, but the table has ${expected.join(' ')}`,
      );
    },
  };
}
