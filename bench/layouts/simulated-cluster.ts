/** Runs production nodes in the simulator. CPU work takes no time there, so results depend only on the seed. */
import { must } from '../../base/assert.ts';
import { QuorateError } from '../../base/errors.ts';
import { nodeId } from '../../base/ids.ts';
import { isSettled } from '../../cluster/protocol/range-descriptor.ts';
import type { RaftGroup } from '../../cluster/store/raft-group.ts';
import type { Session } from '../../sql/session/session-api.ts';
import type { SqlType } from '../../sql/types/sql-type.ts';
import { decodeText } from '../../sql/types/text-format.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import { SimWorld } from '../../src/app/sim/world.ts';
import type { Connection, Database, Sql, Value } from '../driver/database.ts';
import { REPLICAS, rangesOf } from './layouts.ts';

const SYNC_MS = 1;
const RUN_MAX_MS = 24 * 3_600_000;
const POLL_MS = 10;
const WAIT_MAX_MS = 30_000;
/** The distances of a range's replicas from its first one. With these, no range has the first range's three nodes. */
const REPLICA_OFFSETS = [0, 1, 3];

/**
 * Starts three nodes, and advances their virtual time until `work` is done. A message takes 0.1 to 1 ms, and a disk
 * sync 1 ms.
 */
export async function simulate<T>(
  seed: number,
  settings: Partial<NodeSettings>,
  work: (database: Database) => Promise<T>,
): Promise<T> {
  const simulated = await SimulatedCluster.start(seed, REPLICAS, settings);
  for (const machine of simulated.cluster.machines) machine.syncDelayMs = () => SYNC_MS;
  return simulated.run(work(simulated));
}

export class SimulatedCluster implements Database {
  readonly cluster: EmbeddedCluster;

  /** Nodes beyond the first three join later, so that a range has three replicas. */
  static async start(
    seed: number,
    nodes: number,
    settings: Partial<NodeSettings> = {},
  ): Promise<SimulatedCluster> {
    const size = Math.min(nodes, REPLICAS);
    const cluster = new EmbeddedCluster(new SimWorld(seed), { size, settings });
    await cluster.start();
    const simulated = new SimulatedCluster(cluster);
    await simulated.grow(nodes);
    return simulated;
  }

  private constructor(cluster: EmbeddedCluster) {
    this.cluster = cluster;
  }

  /** Adds nodes until there are `nodes`, and advances virtual time until they are ready. */
  async grow(nodes: number): Promise<void> {
    const { cluster } = this;
    if (cluster.machines.length >= nodes) return;
    while (cluster.machines.length < nodes) await cluster.join();
    const areReady = (): boolean => cluster.machines.every(({ node }) => node?.isReady === true);
    await this.run(this.#until('the new nodes did not become ready', areReady));
  }

  /** Advances virtual time until `work` is done. The methods below make progress only during this call. */
  run<T>(work: Promise<T>): Promise<T> {
    return this.cluster.world.settle(work, RUN_MAX_MS);
  }

  nowMs(): number {
    return this.cluster.world.nowMs;
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.cluster.world.after(ms, resolve));
  }

  async connect(client: number): Promise<Connection> {
    const { machines } = this.cluster;
    const session = await must(machines[client % machines.length]?.sessions).open({
      user: 'quorate',
      database: 'quorate',
      parameters: new Map(),
      processId: client,
      onFatal: () => undefined,
    });
    const prepared = new Map<string, readonly SqlType[]>();
    return {
      close: () => session.close(),
      sql: async (text, ...values) => {
        const sink = new CollectingSink(() => session.format());
        if (values.length === 0) await session.simpleQuery(text, sink);
        else await execute(session, prepared, { text, values, sink });
        return sink.results.at(-1)?.rows ?? [];
      },
    };
  }

  /** Gives every message between nodes exactly this latency. */
  setLatency(oneWayMs: number): void {
    this.cluster.net.faults = {
      lossRate: 0,
      duplicateRate: 0,
      delayMinMs: oneWayMs,
      delayMaxMs: oneWayMs,
    };
  }

  stopPlacement(): void {
    for (const { node } of this.cluster.machines) must(node).placement.stop();
  }

  /** Spreads the replicas evenly by a fixed rule, which makes results independent of the placement planner. */
  async spreadReplicas(sql: Sql): Promise<void> {
    const nodes = this.cluster.machines.length;
    if (nodes <= REPLICAS) return;
    for (const [i, { id }] of (await rangesOf(sql)).entries()) {
      if (i === 0) continue;
      await this.#until(`range ${id} has no leader`, () => this.#leaderOf(id) !== undefined);
      const { leader, group } = must(this.#leaderOf(id));
      const voters = REPLICA_OFFSETS.map((offset) => nodeId(1 + ((i + offset) % nodes)));
      const { changes } = must(this.cluster.at(leader).node);
      const whyNot = await changes.move(nodeId(leader), group.state.descriptor, voters);
      if (whyNot !== undefined)
        throw new QuorateError('bench', `could not move range ${id}: ${whyNot}`);
      await this.#until(`range ${id} did not move`, () => this.#leaderOf(id) !== undefined);
    }
  }

  /** Returns undefined while the range's leader or replicas are changing. */
  #leaderOf(range: number): { leader: number; group: RaftGroup } | undefined {
    for (const { id, node } of this.cluster.machines) {
      const group = [...must(node).store.groups()].find(({ rangeId }) => rangeId === range);
      const { isServing = false, isTransferring = false } = group?.replica.leaderState ?? {};
      if (group !== undefined && isServing && !isTransferring && isSettled(group.state.descriptor))
        return { leader: id, group };
    }
    return undefined;
  }

  async #until(failure: string, isDone: () => boolean): Promise<void> {
    const deadlineMs = this.nowMs() + WAIT_MAX_MS;
    while (!isDone()) {
      if (this.nowMs() > deadlineMs) throw new QuorateError('bench', failure);
      await this.sleep(POLL_MS);
    }
  }
}

/** Executes a statement through the extended protocol. Its text is also its name. */
async function execute(
  session: Session,
  prepared: Map<string, readonly SqlType[]>,
  { text, values, sink }: { text: string; values: readonly Value[]; sink: CollectingSink },
): Promise<void> {
  try {
    if (!prepared.has(text)) {
      await session.parse(text, text, []);
      prepared.set(text, (await session.describeStatement(text)).parameterTypes);
    }
    const parameters = must(prepared.get(text)).map((type, i) => {
      const field = values[i]?.toString();
      return field === undefined ? null : decodeText(type, field, session.reading());
    });
    session.bind('', text, parameters);
    await session.execute('', 0, true, sink);
  } catch (error) {
    session.fail();
    throw error;
  } finally {
    await session.sync();
  }
}
