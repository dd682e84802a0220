/**
 * Runs patterns on three production nodes in the simulator. A message takes 0.1 to 1 ms, a disk sync takes 1 ms, and
 * CPU work takes no time. The results depend only on the seed, so they can be compared on a busy machine.
 */
import { must } from '../../base/assert.ts';
import type { Session } from '../../sql/session/session-api.ts';
import { decodeText } from '../../sql/types/text-format.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import { SimWorld } from '../../src/app/sim/world.ts';
import type { Database, Value } from './pattern.ts';

const SYNC_MS = 1;
const RUN_MAX_MS = 24 * 3_600_000;

/** Starts a cluster, and advances its virtual time until `work` is done. */
export async function simulate<T>(
  seed: number,
  settings: Partial<NodeSettings>,
  work: (database: Database) => Promise<T>,
): Promise<T> {
  const world = new SimWorld(seed);
  const cluster = new EmbeddedCluster(world, { size: 3, settings });
  await cluster.start();
  for (const machine of cluster.machines) machine.syncDelayMs = () => SYNC_MS;
  const database: Database = {
    nowMs: () => world.nowMs,
    sleep: (ms) => new Promise((resolve) => void world.after(ms, resolve)),
    connect: async (client) => {
      const session = await must(cluster.at(1 + (client % 3)).sessions).open({
        user: 'quorate',
        database: 'quorate',
        parameters: new Map(),
        processId: client,
        onFatal: () => undefined,
      });
      const prepared = new Set<string>();
      return {
        close: () => session.close(),
        sql: async (text, ...values) => {
          const sink = new CollectingSink(() => session.format());
          if (values.length === 0) await session.simpleQuery(text, sink);
          else await execute(session, prepared, { text, values, sink });
          return sink.results.at(-1)?.rows ?? [];
        },
      };
    },
  };
  return world.settle(work(database), RUN_MAX_MS);
}

/** Executes a statement through the extended protocol. Its text is also its name. */
async function execute(
  session: Session,
  prepared: Set<string>,
  { text, values, sink }: { text: string; values: readonly Value[]; sink: CollectingSink },
): Promise<void> {
  try {
    if (!prepared.has(text)) await session.parse(text, text, []);
    prepared.add(text);
    const { parameterTypes } = await session.describeStatement(text);
    const parameters = parameterTypes.map((type, i) => {
      const field = values[i]?.toString();
      return field === undefined ? null : decodeText(type, field, session.reading());
    });
    await session.bind('', text, parameters);
    await session.execute('', 0, true, sink);
  } catch (error) {
    session.fail();
    throw error;
  } finally {
    await session.sync();
  }
}
