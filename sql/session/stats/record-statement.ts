/**
 * Reports a session's executed statements to `StatementStats`. Callers first check that statement statistics are
 * enabled.
 */
import type { Portal } from '../run/portal.ts';
import type { Job } from '../run/job.ts';
import { statementKind } from '../statements/statement-kinds.ts';
import type { SessionWith } from '../state/session-context.ts';

interface Spent {
  readonly ms: number;
  readonly rows: number;
}

/** Time and rows accumulated so far by portals that are suspended at their row limit. */
const soFar = new WeakMap<Portal, Spent>();

export function msSince({ shared }: SessionWith<'shared.env'>, startMs: number): number {
  return shared.env.clock.monotonicMs() - startMs;
}

/** Records a single-row statement that ran on a fast path. */
export function recordPointStatement(
  ctx: SessionWith<'settings' | 'shared.catalogCache' | 'shared.statementCounts'>,
  text: string,
  tag: string,
  ms: number,
): void {
  count(ctx, text, false, { ms, rows: rowsOf(tag) });
}

/**
 * Records an execution of a statement. `tag` is undefined if the portal was suspended after `maxRows` rows, in which
 * case the totals are kept until it completes.
 */
export function recordJob(
  ctx: SessionWith<'prepared' | 'settings' | 'shared.catalogCache' | 'shared.statementCounts'>,
  { text, parsed, portal }: Job,
  { tag, maxRows, ms }: { tag: string | undefined; maxRows: number; ms: number },
): void {
  const { statement, start, end } = parsed;
  const { statistics } = statementKind(statement.kind);
  if (statistics === 'omitted') return;
  const before = (portal && soFar.get(portal)) ?? { ms: 0, rows: 0 };
  const rows = tag === undefined ? maxRows : rowsOf(tag);
  const spent = { ms: before.ms + ms, rows: before.rows + rows };
  if (tag === undefined) {
    if (portal !== undefined) soFar.set(portal, spent);
    return;
  }
  const named = statement.kind === 'execute' ? ctx.prepared.get(statement.name) : undefined;
  count(ctx, named?.text ?? text.slice(start, end), statistics === 'verbatim', spent);
}

function count(
  ctx: SessionWith<'settings' | 'shared.catalogCache' | 'shared.statementCounts'>,
  text: string,
  isVerbatim: boolean,
  { ms, rows }: Spent,
): void {
  const { statementCounts, catalogCache } = ctx.shared;
  const user = ctx.settings.config.user.oid;
  statementCounts.add({ user, database: catalogCache.database, text, isVerbatim, ms, rows });
}

function rowsOf(tag: string): number {
  return Number(tag.slice(tag.lastIndexOf(' ') + 1)) || 0;
}
