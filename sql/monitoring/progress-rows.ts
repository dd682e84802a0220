/**
 * The rows of `pg_stat_get_progress_info`. Its numbered columns have the meanings that PostgreSQL's views give them
 * (catalog-queries.ts). An online rewrite or copy of a database counts as CLUSTER, with codes of its own for the
 * command and for catching up.
 */
import type { SchemaProgress, SessionActivity } from '../activity/known-session.ts';
import { allNodes } from '../activity/peer-sessions.ts';
import type { SystemRow } from '../catalog/system/system-row.ts';
import type { CopyCounts } from '../exec/copy/copy-counts.ts';
import { FIRST_DATABASE } from '../functions/system/databases.ts';
import type { SessionWith } from '../session/state/session-context.ts';
import type { Datum } from '../types/datum.ts';

type PhaseCodes = Readonly<Record<NonNullable<SchemaProgress['phase']>, bigint>>;

const INDEX_PHASES: PhaseCodes = {
  scanning: 2n,
  writing: 2n,
  indexing: 2n,
  'catching up': 6n,
  publishing: 3n,
};
const CLUSTER_PHASES: PhaseCodes = {
  scanning: 1n,
  writing: 4n,
  indexing: 6n,
  'catching up': 8n,
  publishing: 5n,
};

export async function progressRows(
  ctx: SessionWith<'shared.kv' | 'shared.sessions'>,
  view: Datum | undefined,
  isSeen: (role: number) => boolean,
): Promise<Iterable<SystemRow>> {
  if (view !== 'CLUSTER' && view !== 'CREATE INDEX' && view !== 'COPY') return [];
  const sessions = (await allNodes(ctx.shared)).flatMap((node) => node.sessions);
  return sessions.flatMap((session) => {
    const { pid, role, database: datid = FIRST_DATABASE } = session;
    const details = detailsIn(view, session);
    if (details === undefined) return [];
    return isSeen(role) ? { pid, datid, ...details } : { pid, datid };
  });
}

/** Returns undefined if the session runs no command of this view. */
function detailsIn(
  view: string,
  { indexBuild: progress, copy }: SessionActivity,
): SystemRow | undefined {
  if (view === 'COPY') return copy && { relid: copy.tableId, ...copyParameters(copy) };
  if (progress === undefined || (progress.writesRows === true) !== (view === 'CLUSTER'))
    return undefined;
  const parameters = view === 'CLUSTER' ? clusterParameters(progress) : indexParameters(progress);
  return { relid: progress.tableId, ...parameters };
}

function copyParameters(copy: Readonly<CopyCounts>): SystemRow {
  return {
    param1: BigInt(copy.bytes),
    param2: 0n,
    param3: BigInt(copy.rows),
    param4: BigInt(copy.excludedRows),
    param5: copy.direction === 'from' ? 1n : 2n,
    param6: 3n,
    param7: BigInt(copy.skippedRows),
  };
}

function indexParameters(progress: SchemaProgress): SystemRow {
  const { command, phase = 'indexing', tableCount = 0, finishedTableCount = 0 } = progress;
  const hasPartitions = tableCount > 1;
  return {
    param1: command === 'REINDEX' ? 3n : 1n,
    param7: BigInt(progress.indexOid),
    param10: INDEX_PHASES[phase],
    param13: BigInt(progress.rowCount),
    param14: BigInt(hasPartitions ? tableCount : 0),
    param15: BigInt(hasPartitions ? finishedTableCount : 0),
  };
}

function clusterParameters(progress: SchemaProgress): SystemRow {
  const { command, phase = 'scanning', writtenCount = 0, indexCount = 0 } = progress;
  return {
    param1: command === 'CREATE DATABASE' ? 4n : 3n,
    param2: CLUSTER_PHASES[phase],
    param3: 0n,
    param4: BigInt(progress.rowCount),
    param5: BigInt(writtenCount),
    param8: BigInt(indexCount),
  };
}
