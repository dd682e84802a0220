/**
 * Online CREATE INDEX, used for a large table outside a transaction block. The index is first committed to the catalog,
 * then backfilled, and finally published.
 */
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { newestById } from '../../catalog/store/catalog-reads.ts';
import type { NamedBuild } from '../../ddl/schema-ports.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { fillIndex } from '../../exec/indexes/index-filler.ts';
import type { IndexCodec } from '../../exec/tables/table-codec.ts';
import { BuildLock, abandonIndex, publishIndex } from '../../objects/table/indexes/index-build.ts';
import { SessionEvalContext } from '../evaluation/session-eval-context.ts';
import { execPorts } from '../run/execution.ts';
import type { SessionContext, SessionWith } from '../state/session-context.ts';
import { commitBlock } from './transaction-statements.ts';
import { buildKey } from '../../catalog/store/catalog-keys.ts';

/** Interval at which the build lock is renewed, in case it was lost in a leader failure. */
const RENEW_MS = 200;

function* isComplete(
  { shared, signal }: SessionWith<'signal' | 'shared.kv'>,
  build: NamedBuild,
): Steps<boolean> {
  const table = yield* newestById(shared.kv, build.tableId, signal);
  const index =
    table?.kind === 'table' ? table.indexes.find(({ oid }) => oid === build.oid) : undefined;
  return index !== undefined && index.isBuilding !== true;
}

/**
 * Commits the transaction that created the index, then backfills and publishes the index. A failure after the commit
 * drops the index again.
 */
export function* completeIndex(ctx: SessionContext, build: NamedBuild): Steps<void> {
  const { kv } = ctx.shared;
  const { signal } = ctx;
  const { group } = ctx.advisory;
  const hold = new BuildLock(kv, signal, buildKey(build.tableId, build.indexId));
  let isCommitted = false;
  try {
    // The lock precedes the commit, so that another CREATE INDEX never finds the new build unlocked.
    yield* wait(hold.renew());
    yield* commitBlock(ctx);
    isCommitted = true;
    const format = new SessionEvalContext(ctx);
    const { clock } = ctx.shared.env;
    let renewedMs = clock.monotonicMs();
    const pause = (): Promise<void> => {
      if (clock.monotonicMs() - renewedMs < RENEW_MS) return ctx.pause();
      renewedMs = clock.monotonicMs();
      return hold.renew().then(ctx.pause);
    };
    const onProgress = (_: IndexCodec, rowCount: number): void => {
      ctx.reportProgress({ tableId: build.tableId, indexOid: build.oid, rowCount });
    };
    const ports = { ...execPorts(ctx), kv, format, pause, onProgress };
    const isFilled = yield* fillIndex(ports, build);
    const isIdleTimeout = ctx.settings.config.lockTimeoutMs === 0;
    if (isFilled && (yield* wait(publishIndex(kv, build, { group, signal, isIdleTimeout }))))
      return;
    // A concurrent TRUNCATE, REINDEX or table rewrite may have completed the index.
    if (yield* isComplete(ctx, build)) return;
    throw new SqlError(
      SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
      `index "${build.name}" was dropped or replaced while it was being built`,
      { hint: 'Repeat the statement with IF NOT EXISTS.' },
    );
  } catch (error) {
    // After a failed commit, the index id may belong to another transaction's index.
    if (isCommitted) yield* wait(abandonIndex(kv, build, { group }).catch(() => false));
    throw error;
  } finally {
    ctx.reportProgress(undefined);
    hold.release();
    // The other nodes have already been notified, so only this node's cache is stale.
    ctx.shared.catalogCache.forget(build.tableId);
  }
}
