/**
 * What the `coord` and `etcd` workloads share. Their clients record what they were told as deferred checks. Those run
 * at the end, against the complete history of the tables.
 */
import { inspect, isDeepStrictEqual } from 'node:util';
import { must } from '../../../../../base/assert.ts';
import type { Random } from '../../../../../base/env/env.ts';
import { addMs, type Timestamp } from '../../../../../base/timestamp.ts';
import { outcomeOf, type ClientOutcome, type SimClient } from '../../client.ts';
import type { Machine } from '../../cluster.ts';
import type { Result } from '../../collecting-sink.ts';
import { Violation, type Workload, type WorkloadContext } from '../../workload.ts';
import { TableHistory } from './table-history.ts';

/** Fraction of the runs whose tables are split before the first fault. */
const SPLIT_SHARE = 0.6;
/** Without faults, a commit is applied within this time. */
const APPLY_MS = 100;
const HEALED_PAUSE_MS = 2000;

/** One step of a kind of client. */
export type Role = (client: SimClient) => Promise<void>;

export interface CoordClients {
  /** One for each client of the workload. */
  readonly roles: readonly Role[];
  /** Runs in the healed cluster, before the deferred checks. */
  finish(client: SimClient): Promise<void>;
}

interface CoordWorkload extends Required<Pick<Workload, 'name' | 'clients' | 'splits'>> {
  readonly start: (run: CoordRun, client: SimClient) => Promise<CoordClients>;
}

export function coordWorkload({ name, clients, splits, start }: CoordWorkload): Workload {
  let run: CoordRun | undefined;
  let started: CoordClients | undefined;
  const idle: Role[] = [];
  return {
    name,
    clients,
    splits,
    usesCommits: true,

    async setUp(client, context) {
      run = new CoordRun(context);
      await run.create(client, 'CREATE EXTENSION IF NOT EXISTS coord');
      run.onEveryNode(startExpiry);
      started = await start(run, client);
      idle.push(...started.roles);
      if (!run.happens(SPLIT_SHARE)) return;
      for (const split of splits(context.random)) if (run.happens(0.5)) await client.query(split);
    },

    async step(client, { hasHealed, pause }) {
      // The healed cluster only has to finish what has begun. More work there would double the cost of a run.
      if (hasHealed()) return pause(HEALED_PAUSE_MS);
      const role = must(idle.shift());
      await role(client).finally(() => idle.push(role));
    },

    // Abandoned leases must end here, because the checks of feeds and backups need tables that no longer change.
    finish: (client) => must(started).finish(client),

    async check(client, { cluster }) {
      await must(run).check(client);
      // The simulator's last check writes keys that are not rows into every range, and the expiry would decode them.
      for (const { sessions } of cluster.alive()) sessions?.coord.stop();
    },
  };
}

function startExpiry({ id, sessions }: Machine): void {
  const warn = (message: string, error: unknown): void => {
    inCallback(() => requireThat(false, `node ${id} ${message}: ${inspect(error)}`));
  };
  sessions?.coord.start({ warn });
}

export class CoordRun {
  readonly context: WorkloadContext;
  readonly random: Random;
  readonly #tables: TableHistory<unknown>[] = [];
  readonly #checks: (() => void)[] = [];
  #lastId = 0;

  constructor(context: WorkloadContext) {
    this.context = context;
    this.random = context.random;
  }

  get nowMs(): number {
    return this.context.cluster.world.nowMs;
  }

  newId(): number {
    return ++this.#lastId;
  }

  happens(share: number): boolean {
    return this.random.next() < share;
  }

  pick<T>(from: readonly T[]): T {
    return must(from[this.random.int(0, from.length - 1)]);
  }

  pauseUpTo(maxMs: number): Promise<void> {
    return this.context.pause(this.random.next() * maxMs);
  }

  /** Calls `start` once for each running node, and for each node that starts later. */
  onEveryNode(start: (machine: Machine) => void): void {
    const { cluster } = this.context;
    if (cluster.onStarted.has(start)) return;
    cluster.onStarted.add(start);
    for (const machine of cluster.alive()) start(machine);
  }

  /** Whether a node's timestamps are `ms` past a revision. Clock faults can make them leap by days. */
  isOlderThan(revision: number, ms: number): boolean {
    const limit = addMs(revision as Timestamp, ms);
    return this.context.cluster.alive().some(({ node }) => must(node).hlc.read() > limit);
  }

  /** Runs DDL, and waits until `table` can find its result. A commit can be acknowledged before it is applied. */
  async create(client: SimClient, text: string): Promise<void> {
    await client.query(text);
    await this.context.pause(APPLY_MS);
  }

  table<Row>(name: string): TableHistory<Row> {
    const table = new TableHistory<Row>(this.context, name);
    this.#tables.push(table);
    return table;
  }

  defer(check: () => void): void {
    this.#checks.push(check);
  }

  async check(client: SimClient): Promise<void> {
    for (const table of this.#tables) {
      // The scan also waits until the last commits have been applied in all ranges of the table.
      const { length } = await client.query(`SELECT * FROM ${table.name}`);
      table.load();
      requireEqual(length, table.rowsAt(Infinity).length, `the number of rows in ${table.name}`);
    }
    for (const check of this.#checks) check();
  }
}

/** Runs one query string in autocommit mode. The value is the result of its last statement. */
export async function attempt(
  client: SimClient,
  text: string,
  also: readonly string[] = [],
): Promise<ClientOutcome<Result>> {
  try {
    return { kind: 'ok', value: must((await client.execute(text)).at(-1)) };
  } catch (error) {
    return outcomeOf(error, true, also);
  }
}

export function firstValue(outcome: ClientOutcome<Result>): string | undefined {
  return outcome.kind === 'ok' ? (outcome.value.rows[0]?.[0] ?? undefined) : undefined;
}

export function hasFailedWith(outcome: ClientOutcome<unknown>, sqlState: string): boolean {
  return outcome.kind === 'fail' && outcome.sqlState === sqlState;
}

/** Runs a check in a function that a node calls. An error fails the run as an unhandled rejection, and not the node. */
export function inCallback(check: () => unknown): void {
  void Promise.try(check);
}

export function requireThat(condition: boolean, problem: string): void {
  if (!condition) throw new Violation(problem);
}

export function requireEqual(found: unknown, expected: unknown, what: string): void {
  if (isDeepStrictEqual(found, expected)) return;
  throw new Violation(`${what} is ${shown(found)}, but must be ${shown(expected)}`);
}

/** Checks how often a write has committed against what its client was told. */
export function requireCommits(
  count: number,
  { kind }: ClientOutcome<unknown>,
  what: string,
): void {
  const isRight = kind === 'unknown' ? count <= 1 : count === Number(kind === 'ok');
  requireThat(isRight, `${what} has the outcome "${kind}", and has committed ${count} times`);
}

export function shown(value: unknown): string {
  return inspect(value, { depth: null, breakLength: Infinity, compact: true });
}
