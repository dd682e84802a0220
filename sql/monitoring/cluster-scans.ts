/** Adds up the scan counts of all nodes, for the `pg_stat_*` views and the console. */
import type { NodeId } from '../../base/ids.ts';
import type { SystemRow } from '../catalog/system/system-row.ts';
import type { ScanCount } from '../statistics/scan-counts.ts';
import type { SharedState } from '../session/node/shared-state.ts';
import { QUESTIONS } from '../session/questions.ts';
import { run } from '../../base/steps.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { withCatalog } from '../session/catalog/table-lookup.ts';
import type { CatalogContext, SessionWith } from '../session/state/session-context.ts';
import { microsOf } from '../exec/session-env.ts';
import { namedIndexes } from '../catalog/descriptors.ts';

export interface ClusterScans {
  /** Keyed by the OID of the table or index. One that was never scanned is absent. */
  readonly counts: ReadonlyMap<number, Readonly<ScanCount>>;
  /** When each node that answered began to count, in Unix milliseconds. */
  readonly since: readonly { readonly node: NodeId; readonly ms: number }[];
  /** The nodes that did not answer. */
  readonly missing: readonly NodeId[];
}

export async function clusterScans({
  kv,
  scanCounts,
}: Pick<SharedState, 'kv' | 'scanCounts'>): Promise<ClusterScans> {
  const answers = await Promise.all(
    kv.nodes().map(async ({ nodeId: node }) => {
      const isSelf = node === kv.nodeId;
      const reply = isSelf ? scanCounts.all() : await kv.peers.askPeer(node, QUESTIONS.scans, {});
      return { node, reply };
    }),
  );
  const counts = new Map<number, ScanCount>();
  for (const { reply } of answers) {
    const numbers = reply?.counts ?? [];
    for (let i = 0; i < numbers.length; i += 3) {
      const [oid = 0, scans = 0, lastMs = 0] = numbers.slice(i, i + 3);
      const known = counts.get(oid) ?? { scans: 0, lastMs: 0 };
      counts.set(oid, { oid, scans: known.scans + scans, lastMs: Math.max(known.lastMs, lastMs) });
    }
  }
  return {
    counts,
    since: answers.flatMap(({ node, reply }) => (reply ? { node, ms: reply.sinceMs } : [])),
    missing: answers.flatMap(({ node, reply }) => (reply ? [] : node)),
  };
}

/** Returns the rows of `pg_stat_get_scans`: one for each table and index of the database. */
export async function scanRows(
  ctx: CatalogContext & SessionWith<'warn' | 'shared.scanCounts'>,
): Promise<Iterable<SystemRow>> {
  const { counts, since, missing } = await clusterScans(ctx.shared);
  for (const node of missing) {
    ctx.warn(SQLSTATE.WARNING, `scan counts are incomplete: node ${node} did not report its scans`);
  }
  const all = await run(withCatalog(ctx, (catalog) => catalog.withoutReadSet(catalog.all())));
  const counted_since = microsOf(Math.max(...since.map(({ ms }) => ms)));
  const rowOf = (relid = 0) => {
    const { scans = 0, lastMs } = counts.get(relid) ?? {};
    const last_scan = lastMs === undefined ? null : microsOf(lastMs);
    return { relid, scans: BigInt(scans), last_scan, counted_since };
  };
  return all.flatMap((table): SystemRow[] => {
    if (table.kind !== 'table') return [];
    const indexes = namedIndexes(table).map(({ oid }) => rowOf(oid));
    const sum = indexes.reduce((total, { scans }) => total + scans, 0n);
    return [{ ...rowOf(table.id), index_scans: indexes.length === 0 ? null : sum }, ...indexes];
  });
}
