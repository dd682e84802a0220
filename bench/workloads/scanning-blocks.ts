/**
 * A transaction like TPC-C's Delivery, without conflicts. For each of its client's groups, it locks the first row with
 * a scan, and updates all rows with another. The rows are in a range that the client's node does not lead.
 */
import type { Call, Client, Session, Workload } from '../workload.ts';
import { BEGIN, COMMIT, statements } from './support.ts';

const GROUPS = 16;
const ROWS_PER_GROUP = 5;
const RANGES = 3;
/** Further clients share the rows of these. */
const CLIENTS_MAX = 32;
const KEYS_PER_RANGE = 1000;

const SQL = statements('scans', {
  first: 'SELECT id FROM bench_lines WHERE owner = $1 AND grp = $2 ORDER BY id LIMIT 1 FOR UPDATE',
  all: 'UPDATE bench_lines SET n = n + 1 WHERE owner = $1 AND grp = $2',
});

export class ScanningBlocks implements Workload {
  static readonly STATEMENTS = 2 * GROUPS;
  readonly name = 'scans';
  /** The number of statements before each Sync. */
  statements = 1;

  async load(session: Session): Promise<void> {
    await session.query(`CREATE TABLE bench_lines (owner int, grp int, id int, n int, PRIMARY KEY (owner, grp, id));
      ALTER TABLE bench_lines SET (concurrency_mode = 'locking')`);
    for (let i = 1; i < RANGES; i++)
      await session.query(`ALTER TABLE bench_lines SPLIT AT VALUES (${i * KEYS_PER_RANGE})`);
    const owners = Array.from({ length: CLIENTS_MAX }, (_, i) => ownerOf(i));
    await session.query(`INSERT INTO bench_lines SELECT owner, grp, id, 0
      FROM unnest('{${owners.join()}}'::int[]) owner, generate_series(1, ${GROUPS}) grp, generate_series(1, ${ROWS_PER_GROUP}) id`);
  }

  client(index: number): Client {
    const calls = [SQL.first, SQL.all].flatMap((statement) =>
      Array.from({ length: GROUPS }, (_, i): Call => [
        statement,
        [`${ownerOf(index)}`, `${i + 1}`],
      ]),
    );
    const run = async (session: Session): Promise<string> => {
      await session.execute(BEGIN, []);
      for (let at = 0; at < calls.length; at += this.statements)
        await session.pipeline(calls.slice(at, at + this.statements));
      await session.execute(COMMIT, []);
      return this.name;
    };
    return { run };
  }

  async check(session: Session): Promise<readonly string[]> {
    const [uneven] = await session.query(
      'SELECT owner FROM bench_lines GROUP BY 1 HAVING min(n) <> max(n)',
    );
    return (
      uneven?.rows.map(([owner]) => `a transaction of owner ${owner} has updated only some rows`) ??
      []
    );
  }
}

/** Client `i` is connected to the leader of range `i`, and uses the next range. */
function ownerOf(client: number): number {
  return ((client + 1) % RANGES) * KEYS_PER_RANGE + (client % CLIENTS_MAX);
}
