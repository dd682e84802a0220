/** The `ClusterAdmin` of a `LocalKv`: a single node that rejects membership changes. */
import type { LiveSize } from '../../base/span-measure.ts';
import type { Span } from '../../base/span.ts';
import { TS_MAX } from '../../base/timestamp.ts';
import type { LocalStore } from './local-kv-store.ts';
import { KEY_MAX, KEY_MIN } from '../../base/span.ts';
import type { ClusterAdmin } from '../../base/kv/cluster-admin.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import { MembershipError } from '../../base/kv/membership-error.ts';

export function localCluster(
  kv: Pick<KvClient, 'nodeId' | 'nodes' | 'listRanges'> & Pick<LocalStore, 'visit'>,
): ClusterAdmin {
  const refuse = (): Promise<void> =>
    Promise.reject(
      new MembershipError('refused', 'this node is no part of a cluster', 'Start one.'),
    );
  const liveSize = (span: Span): LiveSize => {
    const size = { rows: 0, bytes: 0, isExact: true };
    kv.visit(span, TS_MAX, false, (key, value) => {
      size.rows++;
      size.bytes += key.length + value.length;
      return true;
    });
    return size;
  };
  return {
    membership: {
      decommission: refuse,
      recommission: refuse,
      setCopies: refuse,
      finalizeUpgrade: refuse,
    },
    async showNodes() {
      const all = { start: KEY_MIN, end: KEY_MAX };
      const { length } = await kv.listRanges(all, new AbortController().signal);
      const shown = { address: '', state: 'active', replicas: length, leaders: length } as const;
      return kv.nodes().map((node) => ({ ...node, ...shown }));
    },
    rangeBounds: () =>
      kv.listRanges({ start: KEY_MIN, end: KEY_MAX }, new AbortController().signal),
    unsplitLoadBytes: () => 0,
    liveSizes: (spans) => Promise.resolve(spans.map(liveSize)),
    measure(spans) {
      const measures = spans.map(async (span) => {
        const ranges = await kv.listRanges(span, new AbortController().signal);
        return {
          size: liveSize(span),
          ranges: ranges.map(({ rangeId: id }) => ({ id, leader: kv.nodeId })),
        };
      });
      return Promise.all(measures);
    },
    async showRanges(span, signal) {
      return (await kv.listRanges(span, signal)).map((range) => ({ ...range, why: undefined }));
    },
  };
}
