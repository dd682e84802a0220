/** The rows of `quorate_check_large_values()`, which `quorate doctor --large-values` calls. */
import type { KvClient } from '../../base/kv/kv-client.ts';
import { tableIdOf } from '../../base/kv/keyspace.ts';
import { formatKey } from '../../base/span.ts';
import type { SystemRow } from '../catalog/system/system-row.ts';

export async function largeValueFaultRows(kv: KvClient, signal: AbortSignal): Promise<SystemRow[]> {
  const nodes = await kv.space.checkLargeValues(signal);
  return nodes.flatMap(
    ({ nodeId, faults }): SystemRow[] =>
      faults?.map(({ rangeId, key, fault }) => ({
        node_id: nodeId,
        range_id: BigInt(rangeId),
        storage_id: BigInt(tableIdOf(key) ?? 0),
        key: formatKey(key),
        problem: fault,
      })) ?? [
        { node_id: nodeId, range_id: null, storage_id: null, key: null, problem: 'unchecked' },
      ],
  );
}
