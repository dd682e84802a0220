/** Runs production nodes in the simulator. CPU work takes no time there, so results depend only on the seed. */
import { must } from '../../base/assert.ts';
import { QuorateError } from '../../base/errors.ts';
import { nodeId } from '../../base/ids.ts';
import { isSettled } from '../../cluster/protocol/range-descriptor.ts';
import type { RaftGroup } from '../../cluster/store/raft-group.ts';
import type { Session, UpcomingStatement } from '../../sql/session/session-api.ts';
import type { Datum } from '../../sql/types/datum.ts';
import type { SqlType } from '../../sql/types/sql-type.ts';
import { decodeText } from '../../sql/types/text-format.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import { SimWorld } from '../../src/app/sim/world.ts';
import type { Connection, Database, Sql, Value } from '../driver/database.ts';
import { waitFor } from '../driver/wait.ts';
import { sumBy } from '../statistics.ts';
import { REPLICAS, rangesOf } from './layouts.ts';

const SYNC_MS = 1;
const RUN_MAX_MS = 24 * 3_600_000;
const WAIT = { maxMs: 30_000, pollMs: 10 };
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
    const simulated = new this(new EmbeddedCluster(new SimWorld(seed), { size, settings }));
    await simulated.cluster.start();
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
    await this.run(waitFor('the new nodes', areReady, { clock: this, ...WAIT }));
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
    return { sql: pipelining(session, sqlOn(session)), close: () => session.close() };
  }

  /** Gives every message between nodes exactly this latency. */
  setLatency(oneWayMs: number): void {
    const delays = { delayMinMs: oneWayMs, delayMaxMs: oneWayMs };
    this.cluster.net.faults = { lossRate: 0, duplicateRate: 0, ...delays };
  }

  /** Returns the sum of a counter over all nodes. */
  total(counter: 'netMessagesSent' | 'raftProposed' | 'logEntries' | 'logSyncs'): number {
    return sumBy(this.cluster.machines, ({ node }) =>
      Number(must(node).status().counters[counter]),
    );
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
      const { leader, group } = await this.#settledLeaderOf(id);
      const voters = REPLICA_OFFSETS.map((offset) => nodeId(1 + ((i + offset) % nodes)));
      const { changes } = must(this.cluster.at(leader).node);
      const whyNot = await changes.move(nodeId(leader), group.state.descriptor, voters);
      if (whyNot !== undefined)
        throw new QuorateError('bench', `could not move range ${id}: ${whyNot}`);
      await this.#settledLeaderOf(id);
    }
  }

  /** Waits while the range's leader or replicas are changing. */
  async #settledLeaderOf(range: number): Promise<{ leader: number; group: RaftGroup }> {
    const find = () =>
      this.cluster.machines.flatMap(({ id, node }) => {
        const group = [...must(node).store.groups()].find(({ rangeId }) => rangeId === range);
        const { isServing = false, isTransferring = false } = group?.replica.leaderState ?? {};
        if (group === undefined || !isServing || isTransferring) return [];
        return isSettled(group.state.descriptor) ? [{ leader: id, group }] : [];
      });
    await waitFor(`a leader of range ${range}`, () => find().length > 0, { clock: this, ...WAIT });
    return must(find()[0]);
  }
}

/** A statement with values goes through the extended protocol. Its text is also its name. */
function sqlOn(session: Session): Sql {
  const prepared = new Map<string, readonly SqlType[]>();
  const execute = async (text: string, values: Value[], sink: CollectingSink): Promise<void> => {
    try {
      if (!prepared.has(text)) {
        await session.parse(text, text, []);
        prepared.set(text, (await session.describeStatement(text)).parameterTypes);
      }
      session.bind('', text, decodeAll(session, must(prepared.get(text)), values));
      await session.execute('', 0, true, sink);
    } catch (error) {
      session.fail();
      throw error;
    } finally {
      await session.sync();
    }
  };
  return async (text, ...values) => {
    const sink = new CollectingSink(() => session.format());
    await (values.length === 0 ? session.simpleQuery(text, sink) : execute(text, values, sink));
    return sink.results.at(-1)?.rows ?? [];
  };
}

/** Runs overlapping calls in order. As on a real connection, the session sees the statements that are waiting. */
function pipelining(session: Session, sql: Sql): Sql {
  const waiting: UpcomingStatement[] = [];
  let last: Promise<unknown> | undefined;
  session.upcoming = () => waiting;
  return (text, ...values) => {
    const parameters: UpcomingStatement['parameters'] = ({ parameterTypes }) =>
      decodeAll(session, parameterTypes, values);
    const start = (): ReturnType<Sql> => {
      waiting.shift();
      return sql(text, ...values);
    };
    waiting.push({ statement: text, parameters });
    const result = last === undefined ? start() : last.then(start, start);
    const end = (): void => {
      if (last === result) last = undefined;
    };
    last = result;
    result.then(end, end);
    return result;
  };
}

function decodeAll(session: Session, types: readonly SqlType[], values: readonly Value[]): Datum[] {
  return types.map((type, i) => {
    const field = values[i]?.toString();
    return field === undefined ? null : decodeText(type, field, session.reading());
  });
}
