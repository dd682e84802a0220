/**
 * The entry point for creating a test cluster. Its signature uses only the public types, so that users never compile
 * Quorate's internal types.
 */
import { nodeRandom } from '../../base/env/node/node-random.ts';
import { checkOptions, checkPort, checkSize, formatValue } from './checks.ts';
import { ClusterPool } from './cluster.ts';
import { unixMsOfDate } from './date.ts';
import { realMs, realWallMs } from './real-time.ts';
import { emptyImage } from './cluster-runtime.ts';
import type { Cluster, ClusterOptions } from './types.ts';

/** Starts an in-memory cluster in this process. Resolves when the cluster is ready for queries. */
export async function createCluster(options: ClusterOptions = {}): Promise<Cluster> {
  checkOptions(options, ['nodes', 'time', 'port', 'now']);
  const { nodes = 3, time: pace = 'real', port, now } = options;
  checkSize(nodes);
  checkPort(port);
  if (!['real', 'virtual'].includes(pace)) {
    throw new RangeError(`time must be "real" or "virtual", not ${formatValue(pace)}`);
  }
  const image = emptyImage(nodes);
  const wallMs = realWallMs();
  const dateOffsetMs = now === undefined ? 0 : unixMsOfDate(now) - wallMs;
  const clock = { wallMs, realMs: realMs(), dateOffsetMs };
  const cluster = new ClusterPool({ image, pace, random: nodeRandom, ...clock });
  await cluster.start();
  return cluster.publish(port);
}
