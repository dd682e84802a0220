/** The simulated cluster of one application, with its tables and ranges. No node fails, and no message is lost. */
import { must } from '../../base/assert.ts';
import { nodeId } from '../../base/ids.ts';
import { KEY_MAX, KEY_MIN } from '../../base/span.ts';
import { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import { SimClock, SimProcess, SimWorld } from '../../src/app/sim/world.ts';
import type { Response } from '../sql-checker/connection.ts';
import { Connection, errorOf, isSuccess } from '../sql-checker/connection.ts';
import type { Dice } from '../sql-checker/themes/theme.ts';
import type { Application } from './application.ts';
import type { History } from './history.ts';
import { ACCOUNTS, SCHEMA, TABLES } from './schema.ts';

const FOUNDERS = 3;
const SETTLE_MS = 1500;
const POLL_MS = 10;

export interface Session {
  readonly connection: Connection;
  readonly node: number;
  readonly pid: number;
}

export class Stage {
  /** The idle connections of a pooled application. */
  readonly pool: Session[] = [];
  readonly world: SimWorld;
  readonly cluster: EmbeddedCluster;
  readonly application: Application;
  readonly dice: Dice;
  readonly history: History = {
    attempts: [],
    rangeChanges: [],
    totals: { score: 0, events: 0, jobs: 0, audits: 0 },
  };
  readonly #clients: SimProcess;

  constructor(seed: number, application: Application, dice: Dice) {
    this.world = new SimWorld(seed);
    this.cluster = new EmbeddedCluster(this.world, { size: FOUNDERS, hasScratch: true });
    this.cluster.dialers.links = { delayMinMs: 0.1, delayMaxMs: 1, packetBytes: 1 << 16 };
    this.application = application;
    this.dice = dice;
    this.#clients = new SimProcess(this.world, new SimClock(this.world, { skewMs: 0, rate: 1 }));
  }

  async start(): Promise<void> {
    const { cluster, world } = this;
    await cluster.start();
    while (cluster.machines.length < this.application.nodes) await cluster.join();
    await world.run(30_000, () => cluster.machines.every(({ node }) => node?.isReady === true));
    // Every range change must be in the history.
    for (const { node } of cluster.machines) must(node).placement.stop();
    await world.settle(this.#load());
    if (this.application.ranges !== 'one') await world.settle(this.#spreadRanges());
    await world.run(SETTLE_MS);
  }

  connect(node: number): Promise<Connection> {
    const dialer = this.cluster.dialers.dialerOf(this.#clients);
    const { scheduler } = this.#clients.env;
    const login = { host: `sim${node}`, port: 1, user: 'quorate', database: 'quorate' };
    return Connection.open({ dialer, scheduler, ...login }, 'public');
  }

  sleep(ms: number): Promise<void> {
    return this.#clients.env.scheduler.sleep(ms);
  }

  async changeRanges(untilMs: number): Promise<void> {
    const { dice, world } = this;
    const admin = await this.connect(1);
    const kv = must(this.cluster.kv(1));
    const { signal } = new AbortController();
    while (world.nowMs < untilMs) {
      await this.sleep(dice.int(200, 1200));
      const { rangeId, replicas } = dice.pick(
        ...(await kv.listRanges({ start: KEY_MIN, end: KEY_MAX }, signal)),
      );
      const [isSplit, to] = [dice.chance(0.4), dice.pick(...replicas)];
      const name = isSplit
        ? `ALTER TABLE account SPLIT AT VALUES (${dice.int(1, ACCOUNTS)})`
        : `transfer of range ${rangeId} to node ${to}`;
      const change = { name, startMs: world.nowMs, endMs: Infinity };
      this.history.rangeChanges.push(change);
      await (isSplit ? rowsOf(admin, name) : kv.transferLeader(rangeId, to, signal));
      // A split lasts until the new range has elected its leader.
      while (!this.#areRangesServed()) await this.sleep(POLL_MS);
      change.endMs = world.nowMs;
    }
  }

  #areRangesServed(): boolean {
    const groups = this.cluster.machines.flatMap(({ node }) => [...must(node).store.groups()]);
    const serving = groups.filter(({ replica }) => replica.leaderState?.isServing === true);
    return groups.every(({ rangeId }) => serving.some((each) => each.rangeId === rangeId));
  }

  async #load(): Promise<void> {
    const { mode, modeOn, ranges } = this.application;
    const texts = [...SCHEMA];
    if (ranges !== 'one')
      texts.push(
        'ALTER TABLE account SPLIT AT VALUES (40), (80)',
        'ALTER TABLE event SPLIT AT VALUES (30)',
      );
    if (mode !== 'auto' && modeOn === 'database')
      texts.push(`ALTER DATABASE quorate SET concurrency_mode = '${mode}'`);
    else if (mode !== 'auto')
      texts.push(
        ...TABLES.map((table) => `ALTER TABLE ${table} SET (concurrency_mode = '${mode}')`),
      );
    const admin = await this.connect(1);
    for (const text of texts) await rowsOf(admin, text);
    admin.close();
  }

  /** Gives each range a random leader. With six nodes, it first moves the range's two followers to new nodes. */
  async #spreadRanges(): Promise<void> {
    await this.sleep(SETTLE_MS);
    const { signal } = new AbortController();
    const led = this.cluster.machines.flatMap(({ id, node }) =>
      [...must(node).store.groups()]
        .filter(({ replica }) => replica.leaderState !== undefined)
        .map(({ state }) => ({ id, node: must(node), descriptor: state.descriptor })),
    );
    for (const { id, node, descriptor } of led) {
      let { replicas } = descriptor;
      if (this.application.nodes > FOUNDERS) {
        replicas = [id, ...this.dice.pick([4, 5], [5, 6], [4, 6]).map(nodeId)];
        const refusal = await node.changes.move(id, descriptor, replicas);
        if (refusal !== undefined)
          throw new Error(`range ${descriptor.rangeId} did not move: ${refusal}`);
      }
      await node.kv.transferLeader(descriptor.rangeId, this.dice.pick(...replicas), signal);
    }
  }
}

/** Runs a statement that must succeed. */
export async function rowsOf(connection: Connection, text: string): Promise<Response['rows']> {
  const reply = await connection.query(text);
  if (!isSuccess(reply)) throw new Error(`${text}: ${errorOf(reply)?.message ?? 'no reply'}`);
  return must(reply.responses.at(-1)).rows;
}
