/**
 * Runs the plan fragments (fragment.ts) that gateways send to this node. They run without a session: the gateway has
 * checked privileges, and has added the row security policies to the conditions. If a fragment fails, the gateway runs
 * it locally and reports the error itself.
 */
import { ByteWriter } from '../../../base/bytes.ts';
import { type Steps, run } from '../../../base/steps.ts';
import type { ScanRunner } from '../../../base/kv/kv-client.ts';
import type { KvCursor } from '../../../base/kv/kv-txn.ts';
import { rootFrame } from '../../plan/frame.ts';
import { SqlError, internalError } from '../../errors/sql-error.ts';
import { Yielder, visitRows } from '../../exec/operator.ts';
import type { RowSource } from '../../exec/operators/scan-operators.ts';
import { writeRow } from '../../exec/spill/datum-codec.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import { decodeProgram } from '../../plan/fragments/fragment-codec.ts';
import { openFragment } from '../../plan/fragments/open-fragment.ts';
import { NO_SESSION, leaderContext } from '../../programs/no-session.ts';
import type { SharedState } from '../node/shared-state.ts';
import type { SessionContext } from '../state/session-context.ts';
import { executionOf } from './execution.ts';
import { SessionState } from '../state/session-state.ts';
import { ScanTally } from '../../exec/scan-tally.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Memory limit of a fragment. One that needs more produces too much intermediate data to be worth running here. */
const WORK_MEM_BYTES = threshold('scan-runner.WORK_MEM_BYTES', 8 << 20, 512);

export function scanRunner(shared: Pick<SharedState, 'databases'>): ScanRunner {
  return async (program, rows, signal) => {
    try {
      const decoded = decodeProgram(program);
      const { tableId } = decoded.table;
      const { databases } = shared;
      const state =
        databases.cachedStateWith(tableId) ?? (await databases.findStateWith(tableId, signal));
      if (state === undefined || signal.aborted) return undefined;
      const ctx = SessionState.withoutClient(state, { roleOid: undefined });
      signal.addEventListener('abort', () => ctx.abort(signal.reason), { once: true });
      return await run(answerOf(ctx, decoded, rows));
    } catch (error) {
      if (error instanceof SqlError) return undefined;
      throw error;
    }
  };
}

function* answerOf(
  ctx: SessionContext,
  { table: fence, fragment, parameters }: ReturnType<typeof decodeProgram>,
  cursor: KvCursor,
): Steps<Awaited<ReturnType<ScanRunner>>> {
  const table = yield* ctx.related.byId(ctx.shared.catalogCache.oidOf(fence.tableId));
  if (table?.version !== fence.version) return undefined;
  const { offloader } = ctx;
  const memory = ctx.keptMemory.forStatement();
  const tally = new ScanTally();
  const site = { advise: () => undefined };
  const execution = {
    ...executionOf(ctx, {
      parameters,
      evalContext: offloader === undefined ? NO_SESSION : leaderContext(offloader),
    }),
    workMemBytes: WORK_MEM_BYTES.value,
    scratch: undefined,
    memory,
    tally,
  };
  const stretch = { table, fence, source: sourceOf(cursor), span: codecOf(table).span, site };
  const out = new ByteWriter();
  const rows = openFragment(fragment, stretch, rootFrame(execution));
  try {
    yield* visitRows(rows, (row) => writeRow(out, row), new Yielder(execution));
  } finally {
    rows.close();
    memory.end();
  }
  return { bytes: out.view(), rows: { read: tally.rows, passed: tally.of(site).passed } };
}

function sourceOf(cursor: KvCursor): RowSource {
  const byKey = (): never => {
    throw internalError('a plan fragment tried to look up a row by key');
  };
  return { scan: () => cursor, get: byKey, getMany: byKey, prefetcher: () => undefined };
}
