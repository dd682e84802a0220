/** Adds up the usage counts of all nodes, for the `pg_stat_*` views and the console. */
import type { NodeId } from '../../base/ids.ts';
import type { SystemRow } from '../catalog/system/system-row.ts';
import {
  DATABASE_COUNTS,
  ROW_COUNTS,
  type NodeUsage,
  type ScanCount,
  type UsagePart,
} from '../statistics/usage-counts.ts';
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

type Ports = Pick<SharedState, 'kv' | 'usage' | 'sessions'>;

interface Answer {
  readonly node: NodeId;
  readonly reply: NodeUsage | undefined;
}

function askAll({ kv, usage, sessions }: Ports, part?: UsagePart): Promise<Answer[]> {
  return Promise.all(
    kv.nodes().map(async ({ nodeId: node }) => {
      if (node === kv.nodeId) return { node, reply: usage.report(part, sessions.values()) };
      return {
        node,
        reply: await kv.peers.askPeer(node, QUESTIONS.scans, part === undefined ? {} : { part }),
      };
    }),
  );
}

export async function clusterScans(ports: Ports): Promise<ClusterScans> {
  const answers = await askAll(ports);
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
export async function scanRows(ctx: UsageContext): Promise<Iterable<SystemRow>> {
  const { counts, since, missing } = await clusterScans(ctx.shared);
  for (const node of missing) {
    ctx.warn(SQLSTATE.WARNING, `scan counts are incomplete: node ${node} did not report its scans`);
  }
  const all = await run(withCatalog(ctx, (catalog) => catalog.withoutReadSet(catalog.scans.all())));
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

type UsageContext = CatalogContext & SessionWith<'warn' | 'shared.usage' | 'shared.sessions'>;

/** Returns the sums of the counts by OID. */
async function sumsOf<Name extends string>(
  ctx: UsageContext,
  part: UsagePart,
  names: readonly Name[],
): Promise<ReadonlyMap<number, Record<Name, bigint>>> {
  const sums = new Map<number, Record<Name, bigint>>();
  for (const { node, reply } of await askAll(ctx.shared, part)) {
    if (reply === undefined)
      ctx.warn(
        SQLSTATE.WARNING,
        `the counts of ${part} are incomplete: node ${node} did not report them`,
      );
    for (const [oid = 0, ...counts] of reply?.rows ?? []) {
      const sum: Partial<Record<Name, bigint>> = sums.get(oid) ?? {};
      for (const [i, name] of names.entries())
        sum[name] = (sum[name] ?? 0n) + BigInt(counts[i] ?? 0);
      sums.set(oid, sum as Record<Name, bigint>);
    }
  }
  return sums;
}

/** Returns the rows of `pg_stat_get_table_counts`: one for each used table of the database. */
export async function tableCountRows(ctx: UsageContext): Promise<Iterable<SystemRow>> {
  const sums = await sumsOf(ctx, 'tables', ROW_COUNTS);
  const all = await run(withCatalog(ctx, (catalog) => catalog.withoutReadSet(catalog.scans.all())));
  return all.flatMap(({ id }) => {
    const sum = sums.get(id);
    if (sum === undefined) return [];
    return {
      relid: id,
      seq_tup_read: sum.scan,
      idx_tup_fetch: sum.fetch,
      n_tup_ins: sum.insert,
      n_tup_upd: sum.update,
      n_tup_del: sum.delete,
    };
  });
}

/** Returns the rows of `pg_stat_get_database_counts`: one for each used database. */
export async function databaseCountRows(ctx: UsageContext): Promise<Iterable<SystemRow>> {
  return Array.from(await sumsOf(ctx, 'databases', DATABASE_COUNTS), ([datid, sum]) => ({
    datid,
    numbackends: Number(sum.backends),
    xact_commit: sum.commits,
    xact_rollback: sum.rollbacks,
    tup_returned: sum.scan + sum.fetch,
    tup_fetched: sum.fetch,
    tup_inserted: sum.insert,
    tup_updated: sum.update,
    tup_deleted: sum.delete,
    deadlocks: sum.deadlocks,
    sessions: sum.sessions,
  }));
}
