/**
 * What `runStatement` does to avoid conflicts, before a statement and after it. Each function returns undefined if there
 * is nothing to wait for, so that the common path creates no generator.
 */
import { must } from '../../../base/assert.ts';
import { type Steps, wait } from '../../../base/steps.ts';
import { databaseMode } from '../../catalog/tables/concurrency-mode.ts';
import type { ParsedStatement } from '../../parser/ast/ast-statement.ts';
import { tryNewerSnapshot, wantsNewerSnapshot } from '../run/newer-snapshot.ts';
import type { SessionContext } from '../state/session-context.ts';
import type { StatementTraits } from '../statements/statement-traits.ts';
import { recordReservationWaits } from '../stats/record-conflict.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import { confirmSkippedWaits } from './skipped-waits.ts';
import { beginOnlyRun, needsOnlyRun } from './only-run.ts';
import { protectRerun } from './protect-rerun.ts';
import { takeTurn } from './table-modes.ts';
import { useRolesOfSnapshot } from '../run/snapshot-rights.ts';

/** Call this before a statement that may use data. */
export function beforeStatement(
  ctx: SessionContext,
  parsed: ParsedStatement | undefined,
  traits: StatementTraits,
): Steps<void> | undefined {
  const needsTurn = traits.dataStatement === undefined && startsTurn(ctx, parsed, traits);
  const mayReadClock = ctx.reruns.clockReader !== undefined;
  const isPlain = !needsTurn && !mayReadClock && !needsOlderRoles(ctx);
  if (isPlain && !wantsNewerSnapshot(ctx, traits.usesRows)) return undefined;
  return prepare(ctx, traits, needsTurn);
}

function* prepare(ctx: SessionContext, traits: StatementTraits, needsTurn: boolean): Steps<void> {
  if (needsTurn) yield* takeTurn(ctx, []);
  if (wantsNewerSnapshot(ctx, traits.usesRows)) yield* tryNewerSnapshot(must(ctx.block));
  if (needsOlderRoles(ctx)) yield* useRolesOfSnapshot(ctx, must(ctx.block));
  const { clockReader, isDue } = ctx.reruns;
  if (clockReader === undefined || !isDue) return;
  must(ctx.statement).noWaitTableIds = clockReader.noWaitTableIds;
  ctx.ensureBlock();
  yield* protectRerun(ctx);
}

function needsOlderRoles({ block }: SessionContext): boolean {
  return block !== undefined && block.catalog.hasOlderRoles && !block.catalog.isAtSnapshot;
}

/** In a serial database, a block takes its turn before a statement such as TRUNCATE can lock anything. */
function startsTurn(
  ctx: SessionContext,
  parsed: ParsedStatement | undefined,
  traits: StatementTraits,
): boolean {
  if (ctx.block?.isExplicit !== true || databaseMode(ctx.roles) !== 'serial') return false;
  // These lock nothing themselves. A plan that one of them opens takes its own turn.
  if (traits.isReadOnly || traits.replay === 'left out') return false;
  return parsed?.statement.kind.startsWith('show') !== true;
}

/** Call this when a statement has succeeded, and its transaction continues. */
export function afterStatement(
  ctx: SessionContext,
  block: TransactionBlock,
): Steps<unknown> | undefined {
  if (ctx.statement?.facts?.waitedTableIds !== undefined)
    recordReservationWaits(ctx.shared, ctx.statement);
  const releasing =
    ctx.statement?.isLone === true
      ? thenMaybe(confirmSkippedWaits(ctx), () => block.txn.releaseSpareLocks())
      : block.txn.releaseSpareLocks();
  if (needsOnlyRun(ctx, block) && block.txn.hasWrites) return protect(ctx, block, releasing);
  return releasing === undefined ? undefined : wait(releasing);
}

function* protect(ctx: SessionContext, block: TransactionBlock, releasing: unknown): Steps<void> {
  yield* wait(releasing);
  yield* beginOnlyRun(ctx, block);
}
