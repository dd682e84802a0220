/** A workload for etcd's API: keys, transactions, compaction, watches, leases, locks and elections. */
import type { Random } from '../../../../../base/env/env.ts';
import type { Workload } from '../../workload.ts';
import { Candidates } from './candidates.ts';
import { coordWorkload, requireThat } from './coord-run.ts';
import type { CoordClients, CoordRun, Role } from './coord-run.ts';
import { EtcdNodes } from './etcd-nodes.ts';
import { KeyChecker } from './key-checker.ts';
import { KEY_COUNT, KeyClients, keyRange } from './key-clients.ts';
import { KeyWatches } from './key-watches.ts';
import { LeaseChecker } from './lease-checker.ts';

export function etcd(): Workload {
  return coordWorkload({ name: 'etcd', clients: 10, splits, start });
}

/** Any split of `coord.kv` separates some keys from the revision row. The split at `a` separates all. */
function splits(random: Random): string[] {
  const points = ['a', `e/1${random.int(0, 9)}`, `k${random.int(0, KEY_COUNT - 1)}`];
  return [
    ...points.map((key) => `ALTER TABLE coord.kv SPLIT AT VALUES ('${key}')`),
    `ALTER TABLE coord.kv_state SPLIT AT VALUES ('revision')`,
  ];
}

async function start(run: CoordRun): Promise<CoordClients> {
  const leases = new LeaseChecker(run);
  const [nodes, keys] = [new EtcdNodes(run), new KeyChecker(run, leases)];
  // The first call waits until the store has its own range.
  const status = await nodes.call((api, call) => api.status({}, call));
  if (status.kind === 'ok') keys.noteRevision(status.value.header.revision, 'the status');
  const setting = { run, nodes, keys, leases, granted: [] };
  const clients = new KeyClients(setting);
  const candidates = new Candidates(setting);
  const streams = [
    new KeyWatches(setting, [keyRange('\0', '\0'), keyRange('k1')]),
    new KeyWatches(setting, [keyRange('k2', 'k5'), keyRange('e/', 'e0')]),
  ];
  const request: Role = () => clients.request();
  const compete: Role = () => candidates.compete();
  const follow = streams.map((stream): Role => async () => {
    await run.pauseUpTo(run.pick([100, 2500]));
    await stream.follow(nodes.anyNode(), run.random.int(0, 4));
  });
  const others: Role[] = [(client) => clients.writeInSql(client), () => candidates.observe()];
  return {
    roles: [request, request, request, compete, compete, compete, ...follow, ...others],
    async finish(client) {
      await leases.awaitExpiry(client);
      for (const stream of streams) {
        const problem = 'a watch gets no progress after all faults have ended';
        requireThat(await stream.follow(client.node, 1), problem);
      }
    },
  };
}
