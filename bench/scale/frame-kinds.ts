/** Counts the frames that each simulated node sends and receives, by the kinds of their messages. */
import { must } from '../../base/assert.ts';
import type { SimulatedCluster } from '../layouts/simulated-cluster.ts';
import type { LoggedMessage } from '../round-trips/message-log.ts';
import { logMessages } from '../round-trips/message-log.ts';

/** For each node in the order of their ids. A frame with several kinds counts for each of them in equal parts. */
export type FrameKinds = readonly ReadonlyMap<string, number>[];

export async function countFrames(
  { cluster }: SimulatedCluster,
  work: () => Promise<unknown>,
): Promise<FrameKinds> {
  const counts = new Map(cluster.machines.map(({ id }) => [id, new Map<string, number>()]));
  /** The kinds in each frame that is being filled, by its sender and receiver. */
  const open = new Map<string, Set<string>>();
  const transports = cluster.machines.map(({ id: from, node }) => {
    const { transport } = must(node);
    transport.onFrameSent = (to) => {
      const kinds = open.get(`${from} ${to}`) ?? new Set(['other']);
      open.delete(`${from} ${to}`);
      for (const own of [must(counts.get(from)), must(counts.get(to))])
        for (const kind of kinds) own.set(kind, (own.get(kind) ?? 0) + 1 / kinds.size);
    };
    return transport;
  });
  const note = (message: LoggedMessage): void => {
    const link = `${message.from} ${message.to}`;
    open.set(link, (open.get(link) ?? new Set<string>()).add(kindOf(message)));
  };
  await logMessages(cluster, work, note).finally(() => {
    for (const transport of transports) transport.onFrameSent = undefined;
  });
  return [...counts.values()];
}

/** A reply has the kind of its request. */
function kindOf({ type, content }: LoggedMessage): string {
  if (type.startsWith('raft ')) return 'raft';
  if (!type.startsWith('range')) return type.replace(/ reply$/, '');
  return `range ${/(\w+) r\d+\)?$/.exec(content)?.[1] ?? 'request'}`;
}
