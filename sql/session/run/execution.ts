/** Builds the execution context of a statement from the session's state. */
import { must } from '../../../base/assert.ts';
import type { LockOptions } from '../../../base/kv/kv-txn.ts';
import type { ExecPorts } from '../../exec/operator.ts';
import type { EvalContext } from '../../functions/eval-context.ts';
import type { Datum } from '../../types/datum.ts';
import type {
  SessionContext,
  CatalogContext,
  SessionWith,
  YieldContext,
} from '../state/session-context.ts';
import { openSystemRows } from '../catalog/system-rows.ts';
import type { Execution, HistoricalSource } from '../../plan/execution.ts';

export type ExecutionContext = CatalogContext &
  YieldContext &
  SessionWith<
    | 'confirmInputs'
    | 'kvOfPlans'
    | 'openSystemRows'
    | 'presentBlock'
    | 'query'
    | 'related'
    | 'tally'
    | 'shared.features'
    | 'shared.systemCatalogs'
  >;

/** How long DDL waits for an idle session, or for a name, when `lock_timeout` is not set. Writers queue behind it. */
const DDL_LOCK_TIMEOUT_MS = 10000;

export function executionOf(
  ctx: ExecutionContext,
  statement: {
    readonly parameters: readonly Datum[];
    readonly evalContext: EvalContext;
    readonly isOneOfMany?: boolean;
  },
): Execution {
  const { parameters, evalContext, isOneOfMany = false } = statement;
  const { config } = ctx.settings;
  // The fields are listed one by one because this runs for every statement, and object spread is several times slower.
  return {
    signal: ctx.signal,
    workMemBytes: config.workMemBytes,
    spreading: config.spreading,
    scratch: ctx.scratch,
    memory: undefined,
    pause: ctx.pause,
    confirmInputs: ctx.confirmInputs,
    slice: ctx.slice,
    tally: ctx.tally,
    parameters,
    evalContext,
    kv: ctx.kvOfPlans,
    txn: ctx.block?.txn,
    openSystemRows: ctx.openSystemRows,
    present: ctx.block?.asOf === undefined ? undefined : presentOf(ctx),
    lock: config.implicitLock,
    isInBlock: ctx.block?.isExplicit === true && !isOneOfMany,
    hasStrictClaims: config.chosenIsolation === 'serializable',
    isOneOfMany,
    related: ctx.related,
  };
}

/**
 * Gives a historical transaction access to current data, for row security policies. The source is created on first use,
 * because most statements have no policy that reads a table.
 */
function presentOf(
  ctx: CatalogContext &
    SessionWith<'query' | 'presentBlock' | 'shared.features' | 'shared.systemCatalogs'>,
): Execution['present'] {
  let source: HistoricalSource | undefined;
  return () => {
    const { txn, catalog } = must(ctx.presentBlock());
    if (source?.reads !== txn)
      source = { reads: txn, openSystemRows: () => openSystemRows(ctx, txn, catalog) };
    return source;
  };
}

export function execPorts(ctx: YieldContext & Pick<SessionContext, 'settings'>): ExecPorts {
  const { workMemBytes } = ctx.settings.config;
  const { signal, scratch, pause, slice } = ctx;
  return { signal, workMemBytes, scratch, pause, slice };
}

export function lockOptions({ settings }: Pick<SessionContext, 'settings'>): LockOptions {
  const timeoutMs = settings.parsed.lockTimeoutMs;
  return { strength: 'update', wait: 'block', timeoutMs, isImplicit: false };
}

export function schemaLockOptions(ctx: Pick<SessionContext, 'settings'>): LockOptions {
  const { lockTimeoutMs } = ctx.settings.config;
  return {
    strength: 'update',
    wait: 'block',
    timeoutMs: lockTimeoutMs === 0 ? DDL_LOCK_TIMEOUT_MS : lockTimeoutMs,
    isImplicit: false,
    isIdleTimeout: lockTimeoutMs === 0,
  };
}
