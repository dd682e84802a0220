/**
 * The entry point for creating a test cluster. Its signature uses only the public types, so that users never compile
 * Quorate's internal types.
 */
import { nodeRandom } from '../../base/env/node/node-random.ts';
import { checkOptions, checkPort, checkSize, formatValue } from './checks.ts';
import { ClusterPool } from './cluster.ts';
import { unixMsOfDate } from './date.ts';
import type { SavedImage } from './image-file.ts';
import { imageNameOf, readImage } from './image-file.ts';
import { importedNow, realMs, realWallMs } from './real-time.ts';
import { emptyImage } from './cluster-runtime.ts';
import type { Cluster, ClusterOptions } from './types.ts';

const NODES = 3;

/** Starts an in-memory cluster in this process. Resolves when the cluster is ready for queries. */
export async function createCluster(options: ClusterOptions = {}): Promise<Cluster> {
  checkOptions(options, ['nodes', 'time', 'port', 'now', 'image']);
  const { time: pace = 'real', port, now } = options;
  checkPort(port);
  if (!['real', 'virtual'].includes(pace)) {
    throw new RangeError(`time must be "real" or "virtual", not ${formatValue(pace)}`);
  }
  const dateMs = now === undefined ? undefined : unixMsOfDate(now);
  const { image, wallMs: savedMs } = await imageFor(options);
  const wallMs = Math.max(realWallMs(), savedMs);
  const clock = { wallMs, realMs: realMs(), dateOffsetMs: (dateMs ?? importedNow()) - wallMs };
  const cluster = new ClusterPool({ image, pace, random: nodeRandom, ...clock });
  await cluster.start();
  return cluster.publish(port);
}

async function imageFor({ nodes, image }: ClusterOptions): Promise<SavedImage> {
  if (nodes !== undefined) checkSize(nodes);
  if (image === undefined) return { image: emptyImage(nodes ?? NODES), wallMs: 0 };
  const name = imageNameOf(image);
  const saved = await readImage(name);
  const size = saved.image.storages.length;
  if (nodes === undefined || nodes === size) return saved;
  throw new RangeError(
    `image "${name.file}" was saved with nodes: ${size}, not ${nodes}; omit the option, or save another image`,
  );
}
