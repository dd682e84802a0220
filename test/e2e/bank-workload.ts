/**
 * A bank workload for a real cluster. Clients at every node transfer money between accounts in several ranges. Each
 * transfer also inserts a row with a unique id into a history table. The workload records one of three outcomes for
 * each id, and `verify` compares them with the tables:
 * - acknowledged;
 * - failed: an error reported that the transfer did not commit, or COMMIT was never sent;
 * - unknown: the connection was lost after COMMIT was sent, or the error is in `UNKNOWN_OUTCOMES`.
 *
 * Observers read the whole bank concurrently. They check that the total never changes, and that a read sees a transfer
 * that any node acknowledged before the read began.
 *
 * The history's primary key includes a serial column, so a transfer that is applied twice shows up as two rows.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { WireClient } from '../../src/app/client/wire-client.ts';
import type { ProcessCluster } from '../support/process-cluster.ts';
import { withDeadline } from '../support/process-cluster.ts';
import { WorkloadPace } from './workload-pace.ts';

const ACCOUNTS = 40;
const BALANCE = 1000;
const IDS_PER_WORKER = 1_000_000;
const WORKERS_PER_NODE = 3;
const RECONNECT_MS = 150;
/** Reads never wait for each other, so a paced observer needs a pause to leave CPU time for the transfers. */
const READ_PAUSE_MS = 50;
const CONNECT_MAX_MS = 20_000;
/** Errors that a cluster may return while nodes are failing. Any other error is a bug. */
const EXPECTED_ERRORS = new Set(['40001', '40P01', '40003', '58000', '57P01', '57P03']);
/** Errors after which COMMIT may still have taken effect. */
const UNKNOWN_OUTCOMES = new Set(['40003', '57P01']);

interface Transfer {
  readonly id: number;
  readonly source: number;
  readonly target: number;
  readonly amount: number;
}

/** A response that no node failure can explain. */
class Surprise extends Error {}

interface Attempt {
  /** Set before the message with COMMIT is sent. */
  isCommitSent: boolean;
}

export interface VerifyResult {
  readonly lost: readonly number[];
  readonly doubled: readonly number[];
  readonly uncommitted: readonly number[];
  readonly wrongAccounts: readonly string[];
}

export class BankWorkload {
  readonly #cluster: ProcessCluster;
  readonly #isPaced: boolean;
  readonly #pace = new WorkloadPace();
  readonly #acknowledged = new Map<number, Transfer>();
  readonly #failed = new Set<number>();
  readonly #unknown = new Set<number>();
  readonly violations: string[] = [];
  readonly #readsByNode = new Map<number, number>();
  readonly #clients = new Set<WireClient>();
  #lastAcknowledged: Transfer | undefined;
  #runs: Promise<void>[] = [];
  #isStopping = false;

  /** Paced clients run at full speed only around a call of `progress`. */
  constructor(cluster: ProcessCluster, { isPaced = true } = {}) {
    this.#cluster = cluster;
    this.#isPaced = isPaced;
  }

  /** Creates the tables, splits them into several ranges, and spreads the leaders over the nodes. */
  async setUp(): Promise<void> {
    const client = await this.#cluster.connect(1);
    await client.query(`
      CREATE TABLE account (id integer PRIMARY KEY, balance integer NOT NULL);
      CREATE TABLE history (
        id integer, line serial, source integer NOT NULL, target integer NOT NULL,
        amount integer NOT NULL, PRIMARY KEY (id, line)
      );
    `);
    await client.query(
      `INSERT INTO account SELECT i, ${BALANCE} FROM generate_series(1, ${ACCOUNTS}) AS i`,
    );
    await client.query('ALTER TABLE account SPLIT AT VALUES (11), (21), (31)');
    const workers = WORKERS_PER_NODE * this.#cluster.nodes.length;
    for (const share of [0.3, 0.6]) {
      const id = Math.floor(workers * share) * IDS_PER_WORKER;
      await client.query(`ALTER TABLE history SPLIT AT VALUES (${id})`);
    }
    const { nodes } = this.#cluster;
    for (const [i, range] of (await this.ranges(client)).entries()) {
      const to = nodes[i % nodes.length]?.id ?? 1;
      if (range.leader !== to) {
        await client.query(`ALTER RANGE ${range.rangeId} TRANSFER LEADER TO ${to}`);
      }
    }
    client.close();
  }

  async ranges(client: WireClient): Promise<{ rangeId: number; leader: number }[]> {
    const ranges: { rangeId: number; leader: number }[] = [];
    for (const table of ['account', 'history']) {
      const [result] = await client.query(`SHOW RANGES FROM TABLE ${table}`);
      for (const row of result?.rows ?? []) {
        const [rangeId, leader] = [Number(row[0]), Number(row[3])];
        if (!ranges.some((each) => each.rangeId === rangeId)) ranges.push({ rangeId, leader });
      }
    }
    return ranges;
  }

  start(): void {
    for (const { id } of this.#cluster.nodes) this.startAt(id);
  }

  startAt(nodeId: number): void {
    for (let k = 0; k < WORKERS_PER_NODE; k++) {
      this.#runs.push(this.#work(nodeId, (nodeId - 1) * WORKERS_PER_NODE + k));
    }
    this.#runs.push(this.#observe(nodeId));
  }

  /** Stops the workload. Resolves once every client has finished its current operation. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await withDeadline('the last statements of the workload', Promise.all(this.#runs));
    for (const client of this.#clients) client.destroy();
  }

  get counts(): Readonly<Record<'acknowledged' | 'failed' | 'unknown', number>> {
    return {
      acknowledged: this.#acknowledged.size,
      failed: this.#failed.size,
      unknown: this.#unknown.size,
    };
  }

  /**
   * Resolves once each given node has acknowledged `count` more transfers and has served a new read by its observer.
   */
  async progress(count: number, ...ids: number[]): Promise<void> {
    const readsAt = (id: number): number => this.#readsByNode.get(id) ?? 0;
    const marks = ids.map((id) => ({ id, reads: readsAt(id) + 2 }));
    await this.#pace.during(count, ids, (isReached) =>
      this.#cluster.until(`${count} transfers at each of the nodes ${ids.join(', ')}`, () => {
        // Stop waiting as soon as an invariant is violated.
        if (this.violations.length > 0) return true;
        return isReached() && marks.every(({ id, reads }) => readsAt(id) >= reads);
      }),
    );
  }

  /** Compares the outcomes that the clients recorded with the tables, read through the given node. */
  async verify(nodeId: number): Promise<VerifyResult> {
    const client = await this.#cluster.connect(nodeId);
    const [history] = await client.query('SELECT id, source, target, amount FROM history');
    const [accounts] = await client.query('SELECT id, balance FROM account ORDER BY id');
    client.close();
    const seen = new Map<number, number>();
    const balances = new Map<number, number>();
    for (let id = 1; id <= ACCOUNTS; id++) balances.set(id, BALANCE);
    const uncommitted: number[] = [];
    for (const row of history?.rows ?? []) {
      const [id = 0, source = 0, target = 0, amount = 0] = row.map(Number);
      seen.set(id, (seen.get(id) ?? 0) + 1);
      if (!this.#acknowledged.has(id) && !this.#unknown.has(id)) uncommitted.push(id);
      balances.set(source, (balances.get(source) ?? 0) - amount);
      balances.set(target, (balances.get(target) ?? 0) + amount);
    }
    const wanted = [...balances].map(([id, balance]) => `${id}: ${balance}`);
    const found = (accounts?.rows ?? []).map(([id, balance]) => `${id ?? ''}: ${balance ?? ''}`);
    return {
      lost: [...this.#acknowledged.keys()].filter((id) => !seen.has(id)),
      doubled: [...seen].filter(([, count]) => count > 1).map(([id]) => id),
      uncommitted,
      wrongAccounts: wanted.flatMap((line, i) =>
        line === found[i] ? [] : [`${line} by its history, but ${found[i] ?? 'missing'}`],
      ),
    };
  }

  async #work(nodeId: number, worker: number): Promise<void> {
    let client: WireClient | undefined;
    for (let n = 1; !this.#isStopping; n++) {
      if (this.#isPaced) await this.#pace.think(nodeId);
      client ??= await this.#connect(nodeId);
      if (client === undefined) continue;
      const id = worker * IDS_PER_WORKER + n;
      const transfer = { id, ...transferOf(id) };
      const attempt: Attempt = { isCommitSent: false };
      try {
        await STYLES[n % STYLES.length]?.(client, transfer, attempt);
        this.#acknowledged.set(id, transfer);
        this.#lastAcknowledged = transfer;
        this.#pace.committed(nodeId);
      } catch (error) {
        const code = sqlStateOf(error);
        this.#checkError(error, `transfer ${id} at node ${nodeId}`);
        const isUnknown = code === undefined || UNKNOWN_OUTCOMES.has(code);
        (attempt.isCommitSent && isUnknown ? this.#unknown : this.#failed).add(id);
        client = await this.#afterError(client, code);
      }
    }
    client?.close();
  }

  async #observe(nodeId: number): Promise<void> {
    let client: WireClient | undefined;
    while (!this.#isStopping) {
      if (this.#isPaced) await this.#pace.think(nodeId);
      client ??= await this.#connect(nodeId);
      if (client === undefined) continue;
      // Take the last acknowledged transfer before the read begins. Strict serializability requires the read to see it.
      const transfer = this.#lastAcknowledged;
      try {
        const [sum] = await client.query('SELECT sum(balance), count(*) FROM account');
        const row = sum?.rows[0]?.join(', ');
        if (row !== `${ACCOUNTS * BALANCE}, ${ACCOUNTS}`) {
          this.violations.push(`node ${nodeId} saw ${row ?? 'nothing'} as sum and count`);
        }
        if (transfer !== undefined) await this.#lookFor(client, nodeId, transfer);
        this.#readsByNode.set(nodeId, (this.#readsByNode.get(nodeId) ?? 0) + 1);
      } catch (error) {
        this.#checkError(error, `a read at node ${nodeId}`);
        client = await this.#afterError(client, sqlStateOf(error));
      }
      if (this.#isPaced) await pause(READ_PAUSE_MS);
    }
    client?.close();
  }

  async #lookFor(client: WireClient, nodeId: number, { id }: Transfer): Promise<void> {
    const { rows } = await client.execute('SELECT amount FROM history WHERE id = $1', [String(id)]);
    if (rows.length !== 1) {
      this.violations.push(`node ${nodeId} saw ${rows.length} rows of acknowledged transfer ${id}`);
    }
  }

  /** Connects to the node. If the node is down, pauses briefly and returns undefined. */
  async #connect(nodeId: number): Promise<WireClient | undefined> {
    try {
      const client = await this.#cluster.connect(nodeId, CONNECT_MAX_MS);
      this.#clients.add(client);
      return client;
    } catch (error) {
      this.#checkError(error, `connecting to node ${nodeId}`);
      await pause(RECONNECT_MS);
      return undefined;
    }
  }

  /** Rolls back after an error and returns the connection, or undefined if the connection is lost. */
  async #afterError(client: WireClient, code: string | undefined): Promise<WireClient | undefined> {
    try {
      if (code !== undefined && code !== '57P01') {
        await client.query('ROLLBACK');
        return client;
      }
    } catch {
      // The connection was lost during the rollback.
    }
    client.destroy();
    this.#clients.delete(client);
    return undefined;
  }

  #checkError(error: unknown, what: string): void {
    const code = sqlStateOf(error);
    const isExpected =
      code === undefined ? !(error instanceof Surprise) : EXPECTED_ERRORS.has(code);
    if (!isExpected) this.violations.push(`${what}: ${code ?? ''} ${(error as Error).message}`);
  }
}

/** Returns the error's SQLSTATE, or undefined if it has none, as with a lost connection. */
export function sqlStateOf(error: unknown): string | undefined {
  const code = (error as { code?: unknown } | undefined)?.code;
  return typeof code === 'string' && /^[0-9A-Z]{5}$/.test(code) ? code : undefined;
}

/** Derives a transfer from a hash of its id, so that consecutive ids cover every pair of ranges. */
function transferOf(id: number): Omit<Transfer, 'id'> {
  const mixed = Math.imul(id, 0x9e3779b1) >>> 0;
  const source = (mixed % ACCOUNTS) + 1;
  const step = (Math.floor(mixed / ACCOUNTS) % (ACCOUNTS - 1)) + 1;
  const target = ((source - 1 + step) % ACCOUNTS) + 1;
  return { source, target, amount: (mixed % 7) + 1 };
}

type Style = (client: WireClient, transfer: Transfer, attempt: Attempt) => Promise<void>;

async function commit(client: WireClient, attempt: Attempt): Promise<void> {
  attempt.isCommitSent = true;
  const [result] = await client.query('COMMIT');
  if (result?.tag !== 'COMMIT') throw new Surprise(`COMMIT answered ${result?.tag ?? 'nothing'}`);
}

const insertion = ({ id, source, target, amount }: Transfer): string =>
  `INSERT INTO history (id, source, target, amount) VALUES (${id}, ${source}, ${target}, ${amount})`;

/** Sends one statement at a time and lets the database compute the new balances. */
const interactive: Style = async (client, transfer, attempt) => {
  const { source, target, amount } = transfer;
  await client.query('BEGIN');
  await client.query(`UPDATE account SET balance = balance - ${amount} WHERE id = ${source}`);
  await client.query(`UPDATE account SET balance = balance + ${amount} WHERE id = ${target}`);
  await client.query(insertion(transfer));
  await commit(client, attempt);
};

/** Computes the new balances in the client, so a lost update would corrupt them. */
const readThenWrite: Style = async (client, transfer, attempt) => {
  const { source, target, amount } = transfer;
  await client.query('BEGIN');
  const read = 'SELECT balance FROM account WHERE id = $1';
  const write = 'UPDATE account SET balance = $2 WHERE id = $1';
  for (const [id, change] of [
    [source, -amount],
    [target, amount],
  ] as const) {
    const { rows } = await client.execute(read, [String(id)]);
    await client.execute(write, [String(id), String(Number(rows[0]?.[0]) + change)]);
  }
  await client.query(insertion(transfer));
  await commit(client, attempt);
};

/** Sends the whole transaction in one Query message. */
const atOnce: Style = async (client, transfer, attempt) => {
  const { source, target, amount } = transfer;
  attempt.isCommitSent = true;
  const results = await client.query(`
    BEGIN;
    ${insertion(transfer)};
    UPDATE account SET balance = balance + CASE id WHEN ${source} THEN -${amount} ELSE ${amount} END
      WHERE id IN (${source}, ${target});
    COMMIT;
  `);
  const tags = results.map((result) => result.tag).join(', ');
  if (tags !== 'BEGIN, INSERT 0 1, UPDATE 2, COMMIT')
    throw new Surprise(`unexpected tags: ${tags}`);
};

const STYLES: readonly Style[] = [interactive, readThenWrite, atOnce];
