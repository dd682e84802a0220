/** The `ClusterAdmin` of a `LocalKv`: a single node that rejects membership changes. */
import { KEY_MAX, KEY_MIN } from '../../src/base/span.ts';
import type { ClusterAdmin } from '../../src/base/kv/cluster-admin.ts';
import type { KvClient } from '../../src/base/kv/kv-client.ts';
import { MembershipError } from '../../src/base/kv/membership-error.ts';

export function localCluster(kv: Pick<KvClient, 'nodes' | 'listRanges'>): ClusterAdmin {
  const refuse = (): Promise<void> =>
    Promise.reject(
      new MembershipError('refused', 'this node is no part of a cluster', 'Start one.'),
    );
  return {
    membership: { decommission: refuse, recommission: refuse, setCopies: refuse },
    async showNodes() {
      const all = { start: KEY_MIN, end: KEY_MAX };
      const { length } = await kv.listRanges(all, new AbortController().signal);
      const shown = { address: '', state: 'active', replicas: length, leaders: length } as const;
      return kv.nodes().map((node) => ({ ...node, ...shown }));
    },
    rangeBounds: () =>
      kv.listRanges({ start: KEY_MIN, end: KEY_MAX }, new AbortController().signal),
    async showRanges(span, signal) {
      return (await kv.listRanges(span, signal)).map((range) => ({ ...range, why: undefined }));
    },
  };
}
