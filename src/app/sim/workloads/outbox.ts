/**
 * A workload for transaction ids and row versions. Writers store their id in an outbox, and commit late or roll back.
 * Readers follow the horizon with a cursor, and must get every committed event (XID-1). Other clients update a row only
 * if its `xmin` is unchanged, beside updates that never mention it (XID-3).
 */
import type { SimClient } from '../client.ts';
import type { Workload, WorkloadContext } from '../workload.ts';

const DRAIN_POLLS = 30;

export function outbox(): Workload {
  const delivered = new Set<string>();
  /** The `xmin` that the document had with each of its values. */
  const versions = new Map<string, string>();
  const assigned: string[] = [];
  let cursor = 0n;
  let lastEvent = 0;

  async function write(client: SimClient, { random, pause }: WorkloadContext): Promise<void> {
    await client.transaction(async () => {
      // The count conflicts with other writers, so that the block is replayed.
      if (random.next() < 0.3) await client.query('SELECT count(*) >= 0 FROM outbox');
      assigned.push(
        String(
          await client.query(
            `INSERT INTO outbox VALUES (${random.int(0, 2)}, ${++lastEvent}) RETURNING tx`,
          ),
        ),
      );
      await pause(random.int(0, random.next() < 0.1 ? 3000 : 50));
      if (random.next() < 0.1) await client.query('SELECT 1 / 0');
    }, ['22012']);
  }

  async function poll(client: SimClient, { fail }: WorkloadContext): Promise<void> {
    const outcome = await client.single(
      `SELECT tx, tx < pg_snapshot_xmin(s), pg_visible_in_snapshot(tx, s) FROM outbox, pg_current_snapshot() s WHERE tx > '${cursor}' ORDER BY tx`,
    );
    for (const [tx, isReady, isVisible] of outcome.kind === 'ok' ? outcome.value.rows : []) {
      if (isVisible !== 't')
        fail(`outbox: a snapshot has the row of ${tx}, but calls it invisible`);
      if (isReady !== 't' || BigInt(String(tx)) <= cursor) continue;
      cursor = BigInt(String(tx));
      delivered.add(String(tx));
    }
  }

  async function edit(client: SimClient, { random, pause, fail }: WorkloadContext): Promise<void> {
    const run = async (text: string): Promise<readonly string[]> => {
      const outcome = await client.single(text);
      const [n, xmin] = (outcome.kind === 'ok' ? outcome.value.rows[0] : undefined) ?? [];
      if (!n || !xmin) return [];
      if ((versions.get(n) ?? xmin) !== xmin)
        fail(`outbox: version ${n} of the document has two values of xmin`);
      versions.set(n, xmin);
      return [n, xmin];
    };
    const update = 'UPDATE outbox_document SET n = n + 1 WHERE id = 1';
    const [before, xmin] = await run('SELECT n, xmin FROM outbox_document');
    await pause(random.int(0, 50));
    if (random.next() < 0.4) await client.single(update);
    const [after] = await run(`${update} AND xmin = '${xmin ?? 0}' RETURNING n, xmin`);
    if (after !== undefined && Number(after) !== Number(before) + 1)
      fail('outbox: an outdated xmin matched');
  }

  return {
    name: 'outbox',
    clients: 5,

    async setUp(client) {
      await client.query(
        'CREATE TABLE outbox (part int, n int, tx xid8 DEFAULT pg_current_xact_id(), PRIMARY KEY (part, n))',
      );
      await client.query('CREATE TABLE outbox_document (id int PRIMARY KEY, n int)');
      await client.query('INSERT INTO outbox_document VALUES (1, 0)');
      await client.query('ALTER TABLE outbox SPLIT AT VALUES (1, 0)');
    },

    splits: (random) => [
      `ALTER TABLE outbox SPLIT AT VALUES (${random.int(0, 2)}, ${random.int(0, lastEvent)})`,
    ],

    step(client, context) {
      const kind = context.random.next();
      return (kind < 0.4 ? write : kind < 0.75 ? poll : edit)(client, context);
    },

    async finish(client, context) {
      const isDrained = 'SELECT NOT EXISTS (SELECT FROM pg_snapshot_xip(pg_current_snapshot()))';
      for (let polls = 0; String(await client.query(isDrained)) !== 't'; polls++) {
        if (polls === DRAIN_POLLS) context.fail('outbox: the horizon does not advance');
        await context.pause(1000);
      }
    },

    async check(client, context) {
      await poll(client, context);
      const stored = (await client.query('SELECT tx FROM outbox')).map(String);
      const missed = stored.find((tx) => !delivered.has(tx));
      if (missed !== undefined) context.fail(`outbox: the reader missed the event of ${missed}`);
      if (new Set(assigned).size < assigned.length)
        context.fail('outbox: an id was assigned twice');
      const wrong = await client.query(
        `SELECT id FROM unnest('{${assigned.join()}}'::xid8[]) id WHERE (pg_xact_status(id) = 'committed') <> (id IN (SELECT tx FROM outbox))`,
      );
      if (wrong.length > 0) context.fail(`outbox: the status of ${String(wrong)} is wrong`);
    },
  };
}
