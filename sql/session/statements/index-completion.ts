/** CREATE INDEX on a large table, outside of a block: once the index is in the catalog it is filled, and then announced. */
import type { Steps } from '../../../src/base/steps.ts';
import { wait } from '../../../src/base/steps.ts';
import type { NamedBuild } from '../../schema/index-build.ts';
import { BuildHold, abandonIndex, publishIndex } from '../../schema/index-build.ts';
import { newestById } from '../../catalog/txn-catalog.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { fillIndex } from '../../exec/index-filler.ts';
import type { IndexCodec } from '../../exec/table-codec.ts';
import { execPorts } from '../run/execution.ts';
import type { SessionContext } from '../session-context.ts';
import { SessionEvalContext } from '../session-eval-context.ts';
import type { RunMode } from './statement-runner.ts';
import { commitBlock } from './transaction-statements.ts';

/** How soon a hold that was lost with its leader is taken again. */
const RENEW_MS = 200;

function* isComplete({ shared, signal }: SessionContext, build: NamedBuild): Steps<boolean> {
  const table = yield* newestById(shared.kv, build.tableId, signal);
  const index =
    table?.kind === 'table' ? table.indexes.find(({ name }) => name === build.name) : undefined;
  return index !== undefined && index.isBuilding !== true;
}

/** Commits the session's block, which has made the index; what fails after that drops it again. */
export function* completeIndex(ctx: SessionContext, build: NamedBuild, mode: RunMode): Steps<void> {
  const { kv } = ctx.shared;
  const { signal } = ctx;
  const hold = new BuildHold(kv, signal, build);
  try {
    yield* commitBlock(ctx);
    // From here on it cannot be run a second time.
    mode.pin();
    // NB: what has only just come to be nobody takes for left behind.
    yield* wait(hold.renew());
    const format = new SessionEvalContext(ctx);
    const { clock } = ctx.shared.env;
    let renewedMs = clock.monotonicMs();
    const pause = (): Promise<void> => {
      if (clock.monotonicMs() - renewedMs < RENEW_MS) return ctx.pause();
      renewedMs = clock.monotonicMs();
      return hold.renew().then(ctx.pause);
    };
    const onProgress = ({ index: { oid } }: IndexCodec, rowCount: number): void => {
      ctx.indexBuild = { tableId: build.tableId, indexOid: oid ?? 0, rowCount };
    };
    const isFilled = yield* fillIndex({ ...execPorts(ctx), kv, format, pause, onProgress }, build);
    if (isFilled && (yield* wait(publishIndex(kv, build)))) return;
    // Whoever has emptied the table, or written its rows anew, has made the index complete.
    if (yield* isComplete(ctx, build)) return;
    throw new SqlError(
      SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
      'the index or its table was changed while the index was being filled',
      { hint: 'Create the index again if it is not there.' },
    );
  } catch (error) {
    yield* wait(abandonIndex(kv, build).catch(() => false));
    throw error;
  } finally {
    ctx.indexBuild = undefined;
    hold.release();
    // The other nodes have been told.
    ctx.shared.catalogCache.forget(build.tableId);
  }
}
