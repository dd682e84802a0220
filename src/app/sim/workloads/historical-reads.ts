/**
 * A workload that tests historical reads (`AS OF SYSTEM TIME`). Clients increment counters in several ranges, and read
 * them through any node at a recent timestamp or at one that was read before. A counter's value at a timestamp must be
 * the same on every read and every node, and no lower than at an earlier timestamp (TXN-19).
 */
import type { SimClient } from '../client.ts';
import type { Workload, WorkloadContext } from '../workload.ts';

const KEYS = 6;
const BURST = 20;
/** Number of timestamps that are remembered for reading again. */
const TIMES_MAX = 40;
/**
 * Largest offset added to `follower_read_timestamp()`. A partitioned node's closed timestamps lag, so the offset
 * reaches times that only other nodes have closed.
 */
const AHEAD_MAX_MS = 3000;
/** Expected errors: the timestamp is in the future, is before the table was created, or is too old. */
const EXPECTED_ERRORS = ['22023', '42P01', '72000'];

/** Counter values by key. */
type Counters = Map<number, number>;

export function historicalReads(): Workload {
  /** Values read so far, by timestamp text. The texts sort in chronological order. */
  const seen = new Map<string, Counters>();
  return {
    name: 'historical-reads',
    clients: 10,

    async setUp(client) {
      await client.query('CREATE TABLE pasts (key integer PRIMARY KEY, n integer NOT NULL)');
      const rows = Array.from({ length: KEYS }, (_, key) => `(${key}, 0)`);
      await client.query(`INSERT INTO pasts VALUES ${rows.join(', ')}`);
      await client.query(`ALTER TABLE pasts SPLIT AT VALUES (${KEYS / 3}), (${(2 * KEYS) / 3})`);
    },

    splits: (random) => [`ALTER TABLE pasts SPLIT AT VALUES (${random.int(1, KEYS - 1)})`],

    async step(client, context) {
      const { random, pause } = context;
      for (let left = BURST; left > 0 && !client.isLost; left--) {
        await pause(random.int(1, 50));
        if (random.next() < 0.5) await increment(client, context);
        else await readHistorical(client, context, seen);
      }
    },
  };
}

/** Returns one or two random keys as a comma-separated list. */
const someKeys = ({ random }: WorkloadContext): string =>
  [random.int(0, KEYS - 1), random.int(0, KEYS - 1)].slice(random.int(0, 1)).join(', ');

async function increment(client: SimClient, context: WorkloadContext): Promise<void> {
  await client.single(`UPDATE pasts SET n = n + 1 WHERE key IN (${someKeys(context)})`);
}

async function readHistorical(
  client: SimClient,
  context: WorkloadContext,
  seen: Map<string, Counters>,
): Promise<void> {
  const { random } = context;
  const times = [...seen.keys()].sort();
  let time = random.next() < 0.5 ? times[random.int(0, times.length)] : undefined;
  if (time === undefined) {
    const ahead = random.next() < 0.5 ? 0 : random.int(0, AHEAD_MAX_MS);
    const now = `SELECT follower_read_timestamp() + interval '${ahead} ms'`;
    const found = await client.single(now);
    time = (found.kind === 'ok' ? found.value.rows[0]?.[0] : undefined) ?? undefined;
  }
  if (time === undefined) return;
  const text = `SELECT key, n FROM pasts AS OF SYSTEM TIME 'cluster ${time}' WHERE key IN (${someKeys(context)})`;
  const found = await client.single(text, EXPECTED_ERRORS);
  if (found.kind !== 'ok') return;
  for (const [key, n] of found.value.rows)
    compare(context, seen, { time, key: Number(key), n: Number(n) });
  if (seen.size > TIMES_MAX) seen.delete([...seen.keys()].sort()[0] ?? '');
}

function compare(
  { fail }: WorkloadContext,
  seen: Map<string, Counters>,
  { time, key, n }: { readonly time: string; readonly key: number; readonly n: number },
): void {
  for (const [other, counters] of seen) {
    const known = counters.get(key) ?? n;
    const isRight = other === time ? known === n : other < time ? known <= n : known >= n;
    if (!isRight)
      fail(
        `historical-reads: counter ${key} in table pasts was ${known} as of ${other}, but ${n} as of ${time}`,
      );
  }
  const counters = seen.get(time) ?? new Map<number, number>();
  seen.set(time, counters.set(key, n));
}
