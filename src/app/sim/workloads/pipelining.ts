/**
 * A workload that tests the order of pipelined statements (TXN-15). A client sends single-row updates without waiting
 * for answers, while other clients lock some of the rows. Readers pipeline single-row reads in the opposite row order.
 * A statement that has to wait must not be overtaken by later ones.
 *
 * If a reader sees an update but not one that was sent earlier, the earlier one must never take effect. Every
 * acknowledged update must be visible at the end, and no rejected one.
 */
import type { SimClient } from '../client.ts';
import type { Workload, WorkloadContext } from '../workload.ts';

const ROWS = 8;
const POSITIONS = Array.from({ length: ROWS }, (_, pos) => pos);
const HOLD_MAX_MS = 60;
const CHANGE = {
  name: 'change',
  text: 'UPDATE streams SET value = 1 WHERE stream = $1 AND pos = $2',
};
const READ = { name: 'read', text: 'SELECT value FROM streams WHERE stream = $1 AND pos = $2' };

/**
 * One observation of a stream: the positions seen as updated and those seen as not updated. Nothing is known about
 * other positions.
 */
interface Observation {
  readonly stream: number;
  readonly there: ReadonlySet<number>;
  readonly missing: readonly number[];
}

interface Ledger {
  /** Acknowledged updates, each identified by its stream and position. */
  readonly acknowledged: Set<string>;
  readonly refused: Set<string>;
  /** All observations made by readers. They are checked at the end of the run. */
  readonly seen: Observation[];
  last: number;
}

export function pipelining(): Workload {
  const ledger: Ledger = { acknowledged: new Set(), refused: new Set(), seen: [], last: 0 };
  return {
    name: 'pipelining',
    clients: 10,

    async setUp(client) {
      await client.query(
        'CREATE TABLE streams (stream integer, pos integer, value integer, PRIMARY KEY (stream, pos))',
      );
    },

    splits: (random) => [
      `ALTER TABLE streams SPLIT AT VALUES (${ledger.last + random.int(0, 3)}, ${random.int(0, ROWS - 1)})`,
    ],

    async step(client, context) {
      const drawn = context.random.next();
      if (drawn < 0.3) await send(client, ledger);
      else if (drawn < 0.6) await lock(client, context, ledger.last);
      else if (drawn < 0.8) await observe(client, ledger);
      else await observeEachRow(client, ledger);
    },

    check: (client, context) => checkObservations(client, context, ledger),
  };
}

async function send(client: SimClient, ledger: Ledger): Promise<void> {
  const stream = ledger.last + 1;
  const rows = POSITIONS.map((pos) => `(${stream}, ${pos}, 0)`);
  const made = await client.single(`INSERT INTO streams VALUES ${rows.join(', ')}`, ['23505']);
  if (made.kind !== 'ok') return;
  ledger.last = Math.max(ledger.last, stream);
  const outcomes = await client.pipeline(
    CHANGE,
    POSITIONS.map((pos) => [stream, pos]),
  );
  outcomes.forEach(({ kind }, pos) => {
    if (kind === 'ok') ledger.acknowledged.add(`${stream} ${pos}`);
    if (kind === 'fail') ledger.refused.add(`${stream} ${pos}`);
  });
}

async function lock(
  client: SimClient,
  { random, pause }: WorkloadContext,
  last: number,
): Promise<void> {
  const stream = last + random.int(0, 1);
  const row = `stream = ${stream} AND pos = ${random.int(0, ROWS - 1)}`;
  await client.transaction(async () => {
    await client.query(`SELECT value FROM streams WHERE ${row} FOR UPDATE`);
    await pause(random.int(0, HOLD_MAX_MS));
  });
}

async function observe(client: SimClient, { seen, last }: Ledger): Promise<void> {
  const found = await client.single(
    `SELECT stream, pos FROM streams WHERE stream >= ${last - 1} AND value = 1`,
  );
  if (found.kind !== 'ok') return;
  for (const [stream, there] of byStream(found.value.rows)) {
    seen.push({ stream, there, missing: POSITIONS.filter((pos) => !there.has(pos)) });
  }
}

async function observeEachRow(client: SimClient, { seen, last }: Ledger): Promise<void> {
  const order = POSITIONS.toReversed();
  const found = await client.pipeline(
    READ,
    order.map((pos) => [last, pos]),
  );
  const positionsWith = (value: string): number[] =>
    order.filter((_, i) => {
      const outcome = found[i];
      return outcome?.kind === 'ok' && outcome.value.rows[0]?.[0] === value;
    });
  seen.push({ stream: last, there: new Set(positionsWith('1')), missing: positionsWith('0') });
}

async function checkObservations(
  client: SimClient,
  { fail }: WorkloadContext,
  { acknowledged, refused, seen }: Ledger,
): Promise<void> {
  const rows = await client.query('SELECT stream, pos FROM streams WHERE value = 1');
  const done = byStream(rows);
  const isDone = (stream: number, pos: number): boolean => done.get(stream)?.has(pos) === true;
  for (const [what, exists] of [
    [acknowledged, true],
    [refused, false],
  ] as const) {
    for (const name of what) {
      const [stream = 0, pos = 0] = name.split(' ').map(Number);
      if (isDone(stream, pos) === exists) continue;
      fail(
        `pipelining: update ${name} of table streams was ${exists ? 'acknowledged, but is missing' : 'reported as aborted, but is visible'}`,
      );
    }
  }
  for (const { stream, there, missing } of seen) {
    const last = Math.max(-1, ...there);
    const late = missing.find((pos) => pos < last && isDone(stream, pos));
    if (late === undefined) continue;
    fail(
      `pipelining: in stream ${stream} of table streams, update ${last} became visible before the earlier update ${late}`,
    );
  }
}

function byStream(rows: readonly (readonly (string | null)[])[]): Map<number, Set<number>> {
  const found = new Map<number, Set<number>>();
  for (const [stream, pos] of rows) {
    const positions = found.get(Number(stream)) ?? new Set();
    found.set(Number(stream), positions.add(Number(pos)));
  }
  return found;
}
