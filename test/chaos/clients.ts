/**
 * The list-append workload of the chaos test. Clients connect to every node with the `pg` driver, and run transactions
 * that append to and read lists in several ranges. All results go into a history file of JSON lines for `quorate
 * check`. At the end, every list is read once more, which reveals any lost acknowledged append.
 */
import fs from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import pg from 'pg';
import type { HistoryEvent, Operation } from '../../src/app/check/history.ts';
import type { Random } from '../../base/env/env.ts';
import type { Sql, Value } from '../../bench/driver/database.ts';
import { REAL_CLOCK } from '../../bench/driver/database.ts';
import type { RangePlace } from '../../bench/layouts/layouts.ts';
import { evenLeaders, placeLeaders, rangesOf, setReplicas } from '../../bench/layouts/layouts.ts';
import type { ClusterNode, ProcessCluster } from '../support/process-cluster.ts';
import type { Availability } from './availability.ts';

/** Number of key buckets. Each bucket has one active list, and moves on to a new key when that list gets long. */
const BUCKETS = 24;
const BUCKET_KEYS = 1_000_000;
export const TABLE_RANGES = 6;
const VALUES_MAX = 60;
const CLIENTS_PER_NODE = 3;
const PROBES_PER_NODE = 8;
const PROBE_EVERY_MS = 500;
const RECONNECT_MS = 50;
/** On a busy machine, logins that time out and start again would take all the CPU time. */
const CONNECT_MAX_MS = 30_000;
/** SQLSTATEs that a cluster may return during a fault. Any other error is a bug. */
export const EXPECTED = new Set(['40001', '40P01', '40003', '53100', '58000', '57P01', '57P03']);
/** SQLSTATEs after which the COMMIT may still have taken effect. */
const AMBIGUOUS = new Set(['40003', '57P01']);

const APPEND = {
  name: 'append',
  text: `INSERT INTO lists VALUES ($1, $2)
    ON CONFLICT (key) DO UPDATE SET items = lists.items || ',' || excluded.items`,
};
const READ = { name: 'read', text: 'SELECT items FROM lists WHERE key = $1' };

/** Returns the SQLSTATE of a server error, or undefined if the connection failed without one. */
export function sqlStateOf(error: unknown): string | undefined {
  return error instanceof pg.DatabaseError ? error.code : undefined;
}

export class ChaosClients {
  readonly #cluster: ProcessCluster;
  readonly #random: Random;
  readonly #availability: Availability;
  readonly #history: number;
  readonly #thinkMs: number;
  readonly #probes = new Map<number, pg.Client[]>();
  readonly #generations = Array.from({ length: BUCKETS }, () => 0);
  readonly #lengths = Array.from({ length: BUCKETS }, () => 0);
  #lastValue = 0;
  #lastProcess = 0;
  #runs: Promise<void>[] = [];
  #isOver = false;
  /** Errors with an unexpected SQLSTATE. */
  readonly surprises: string[] = [];

  constructor(
    cluster: ProcessCluster,
    options: {
      readonly random: Random;
      readonly availability: Availability;
      readonly historyFile: string;
      readonly thinkMs: number;
    },
  ) {
    this.#cluster = cluster;
    this.#random = options.random;
    this.#availability = options.availability;
    this.#thinkMs = options.thinkMs;
    this.#history = fs.openSync(options.historyFile, 'w');
  }

  async setUp(): Promise<void> {
    const client = await connect(this.#cluster);
    await client.query('CREATE TABLE lists (key bigint PRIMARY KEY, items text NOT NULL)');
    const step = (BUCKETS / TABLE_RANGES) * BUCKET_KEYS;
    const bounds = Array.from({ length: TABLE_RANGES - 1 }, (_, i) => `(${(i + 1) * step})`);
    await client.query(`ALTER TABLE lists SPLIT AT VALUES ${bounds.join(', ')}`);
    await client.end();
  }

  start(): void {
    for (const node of this.#cluster.nodes) this.startAt(node);
  }

  startAt(node: ClusterNode): void {
    for (let i = 0; i < CLIENTS_PER_NODE; i++) this.#runs.push(this.#work(node));
  }

  /** Waits for the clients to finish their transactions, then reads every list. */
  async stop(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#runs);
    const client = await connect(this.#cluster);
    for (const [bucket, last] of this.#generations.entries()) {
      for (let generation = 0; generation <= last; generation++) {
        const key = bucket * BUCKET_KEYS + generation;
        await this.#record([['r', String(key), null]], (op) => execute(client, op));
      }
    }
    await client.end();
    fs.closeSync(this.#history);
  }

  /** Returns the ranges of the cluster or of one table, in key order. */
  async ranges(table?: string): Promise<readonly RangePlace[]> {
    const running = this.#cluster.nodes.find(({ id }) => this.#cluster.isRunning(id));
    const client = await connect(this.#cluster, running?.id);
    return rangesOf(sqlOf(client), table).finally(() => client.end());
  }

  /** Gives every range `replicas` replicas, if that is defined, and spreads the leaders over the fit nodes. */
  async spreadRanges(replicas?: number, unfit: readonly number[] = []): Promise<void> {
    const client = await connect(this.#cluster);
    const sql = sqlOf(client);
    const nodes = this.#cluster.nodes.length;
    const withFitReplicas = (range: RangePlace): RangePlace => ({
      ...range,
      replicas: range.replicas.filter((id) => !unfit.includes(id)),
    });
    const spreadLeaders = (): Promise<void> =>
      placeLeaders(REAL_CLOCK, sql, (ranges) => evenLeaders(ranges.map(withFitReplicas), nodes));
    // A range keeps its leader's replica when it loses others, so the leaders are spread first.
    await spreadLeaders();
    if (replicas !== undefined) {
      await setReplicas(REAL_CLOCK, sql, replicas);
      await spreadLeaders();
    }
    await client.end();
  }

  /** Opens connections to a node before it is paused, so that `probe` can send reads during the pause. */
  async openProbes(node: number): Promise<void> {
    const opening = Array.from({ length: PROBES_PER_NODE }, () => connect(this.#cluster, node));
    this.#probes.set(node, await Promise.all(opening));
  }

  /**
   * Sends a read to a paused node every half second. When the node resumes, it must not answer them with stale data.
   */
  async probe(node: number): Promise<void> {
    const answers: Promise<void>[] = [];
    for (const client of this.#probes.get(node) ?? []) {
      const bucket = this.#random.int(0, BUCKETS - 1);
      const plan: Operation[] = [['r', this.#keyOf(bucket), null]];
      answers.push(this.#record(plan, (op) => execute(client, op)).then(() => client.end()));
      await pause(PROBE_EVERY_MS);
    }
    this.#runs.push(Promise.all(answers).then(() => undefined, ignore));
  }

  /** Appends to one list in each range through the node `other`, and then asks a paused node for that list. */
  async probeAfterWrites(node: number, other: number): Promise<void> {
    const writer = await connect(this.#cluster, other);
    for (const [i, reader] of (this.#probes.get(node) ?? []).entries()) {
      const key = this.#keyOf((i % TABLE_RANGES) * (BUCKETS / TABLE_RANGES));
      await this.#record([['append', key, ++this.#lastValue]], (op) => execute(writer, op));
      const reading = this.#record([['r', key, null]], (op) => execute(reader, op));
      this.#runs.push(reading.then(() => reader.end(), ignore));
    }
    await writer.end();
  }

  async #work(node: ClusterNode): Promise<void> {
    let client: pg.Client | undefined;
    while (!this.#isOver && this.#cluster.nodes.includes(node)) {
      try {
        client ??= await connect(this.#cluster, node.id);
        await this.#transaction(client);
        if (this.#thinkMs > 0) await pause(this.#thinkMs);
      } catch (error) {
        const state = sqlStateOf(error);
        if (state !== undefined && !EXPECTED.has(state)) this.surprises.push(String(error));
        client?.end().catch(ignore);
        client = undefined;
        await pause(RECONNECT_MS);
      }
    }
    await client?.end().catch(ignore);
  }

  /** Runs one random transaction. Throws if the connection is no longer usable. */
  async #transaction(client: pg.Client): Promise<void> {
    const plan = Array.from({ length: this.#random.int(1, 4) }, () => this.#operation());
    const control = plan.length > 1 ? (text: string) => client.query(text) : undefined;
    const done = await this.#record(plan, (op) => execute(client, op), control);
    if (done && plan.some(([kind]) => kind === 'append')) this.#availability.committed();
  }

  /**
   * Runs a transaction and records it in the history. Returns true if it committed. Throws if the connection is no
   * longer usable.
   */
  async #record(
    plan: readonly Operation[],
    run: (op: Operation) => Promise<Operation>,
    control?: (text: string) => Promise<unknown>,
  ): Promise<boolean> {
    const process = ++this.#lastProcess;
    this.#note({ process, type: 'invoke', time: now(), ops: plan });
    let isCommitting = control === undefined;
    try {
      await control?.('BEGIN');
      const seen: Operation[] = [];
      for (const op of plan) seen.push(await run(op));
      isCommitting = true;
      await control?.('COMMIT');
      this.#note({ process, type: 'ok', time: now(), ops: seen });
      return true;
    } catch (error) {
      const state = sqlStateOf(error);
      const isUnknown = isCommitting && (state === undefined || AMBIGUOUS.has(state));
      this.#note({ process, type: isUnknown ? 'info' : 'fail', time: now(), ops: plan });
      if (state === undefined || state === '57P01' || !EXPECTED.has(state)) throw error;
      await control?.('ROLLBACK');
      return false;
    }
  }

  #operation(): Operation {
    const bucket = this.#random.int(0, BUCKETS - 1);
    if (this.#random.next() < 0.4) return ['r', this.#keyOf(bucket), null];
    const length = (this.#lengths[bucket] ?? 0) + 1;
    this.#lengths[bucket] = length;
    if (length >= VALUES_MAX) {
      this.#lengths[bucket] = 0;
      this.#generations[bucket] = (this.#generations[bucket] ?? 0) + 1;
    }
    return ['append', this.#keyOf(bucket), ++this.#lastValue];
  }

  #keyOf(bucket: number): string {
    return String(bucket * BUCKET_KEYS + (this.#generations[bucket] ?? 0));
  }

  #note(event: HistoryEvent): void {
    fs.writeSync(this.#history, `${JSON.stringify(event)}\n`);
  }
}

const ignore = (): void => undefined;

/** Returns the time in whole microseconds, because histories use integers. */
function now(): number {
  return Math.round(performance.now() * 1000);
}

/** Returns a key in the given range of the table that no list uses. Nearby numbers give different keys. */
export function spareKey(range: number, number: number): number {
  const half = BUCKET_KEYS / 2;
  return range * (BUCKETS / TABLE_RANGES) * BUCKET_KEYS + half + (number % half);
}

export async function connect(cluster: ProcessCluster, id = cluster.first.id): Promise<pg.Client> {
  const { host, sqlPort: port } = cluster.node(id);
  const { user, password, tls } = cluster.login;
  const client = new pg.Client({
    host,
    port,
    user,
    password,
    ssl: tls === undefined ? false : { ca: tls.ca, host },
    database: 'quorate',
    connectionTimeoutMillis: CONNECT_MAX_MS,
  });
  // The next query detects a closed connection, so the error event can be ignored.
  client.on('error', ignore);
  await client.connect();
  return client;
}

function sqlOf(client: pg.Client): Sql {
  return async (text) => (await client.query<Value[]>({ text, rowMode: 'array' })).rows;
}

async function execute(client: pg.Client, op: Operation): Promise<Operation> {
  const [kind, key, value] = op;
  if (kind !== 'r') {
    await client.query({ ...APPEND, values: [key, String(value)] });
    return op;
  }
  const { rows } = await client.query<{ items: string }>({ ...READ, values: [key] });
  return ['r', key, (rows[0]?.items ?? '').split(',').filter(Boolean).map(Number)];
}
