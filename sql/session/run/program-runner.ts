/**
 * Runs a row program on its route (statement-route.ts): as a latest read, at its leader, deferred to the commit, or in
 * the session's transaction. The routes of a change differ only in where the same program and arguments run.
 */
import { must } from '../../../base/assert.ts';
import type { ProgramCommit } from '../../../base/kv/row-programs.ts';
import { thenMaybe, type MaybePromise } from '../../../base/maybe-promise.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import { NO_ROW } from '../../compile/frame.ts';
import { Suspended } from '../../exec/evaluation-wait.ts';
import type { RowWrite } from '../../exec/scan-tally.ts';
import type { EvalContext } from '../../functions/eval-context.ts';
import { checkOutdatedDefaults } from './outdated-defaults.ts';
import { checkSchemaOfRejection } from '../../plan/changes/rejected-rows.ts';
import { programFrame, type Frame } from '../../plan/frame.ts';
import type { ChangeProgram } from '../../plan/programs/change-program.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import { BoundChange, leaderWriteOf } from '../../programs/bound-programs.ts';
import type { LeaderWrite, Sender } from '../../programs/bound-programs.ts';
import { programContext } from '../../programs/no-session.ts';
import type { ChangeArguments } from '../../programs/row-change.ts';
import type { Row } from '../../types/datum.ts';
import { sequenceNames } from '../catalog/sequence-names.ts';
import type { SessionContext } from '../state/session-context.ts';
import type { WithValues } from './bound-parameters.ts';
import { executionOf } from './execution.ts';
import type { RunMode } from './job.ts';
import { noteOpening, shareParents } from './open-plan.ts';
import type { Portal } from './portal.ts';
import { programTriggers } from './program-triggers.ts';
import { countRoute, type RowRoute } from './statement-route.ts';
import type { ReadProgram } from '../../plan/programs/read-program.ts';
import { endDeferral } from '../conflicts/end-deferral.ts';
import { SessionEvalContext } from '../evaluation/session-eval-context.ts';
import { microsOf } from '../../exec/session-env.ts';

/** A plan that has a row program, with its parameter values and its route. */
export interface ProgramCall extends WithValues<Plan> {
  readonly route: RowRoute;
  readonly evalContext: EvalContext;
  /** True for a client's own statement. Nothing then runs between the program and its response. */
  readonly isDirect?: boolean;
}

export interface ProgramResult {
  readonly plan: Plan;
  /** The row of a query, or the RETURNING row of a change, which may be empty. Undefined if no row qualified. */
  readonly row: Row | undefined;
}

export function frameOfCall(ctx: SessionContext, call: ProgramCall): Frame {
  return programFrame(executionOf(ctx, call));
}

/** Returns undefined, before the statement has had any effect, if the operators must run it instead. */
export function runProgram(
  ctx: SessionContext,
  call: ProgramCall,
): Steps<ProgramResult | undefined> {
  const { plan } = call;
  const { unconfirmed } = ctx.sequences;
  if (unconfirmed.pending !== undefined) {
    if (plan.program?.kind !== 'change' || !unconfirmed.areHiddenFrom(plan.program))
      return afterConfirmation(ctx, call);
  }
  return startProgram(ctx, call);
}

function* afterConfirmation(
  ctx: SessionContext,
  call: ProgramCall,
): Steps<ProgramResult | undefined> {
  yield* ctx.sequences.unconfirmed.confirm();
  return yield* startProgram(ctx, call);
}

function startProgram(ctx: SessionContext, call: ProgramCall): Steps<ProgramResult | undefined> {
  const { plan } = call;
  ctx.throwIfAborted();
  ctx.advisory.beginStatement();
  noteOpening(ctx, plan);
  if (plan.drawUses.followsLocks && ctx.block?.txn.hasDeferred === true)
    return afterDeferred(ctx, call);
  return runByKind(ctx, call);
}

function* afterDeferred(ctx: SessionContext, call: ProgramCall): Steps<ProgramResult | undefined> {
  yield* endDeferral(ctx);
  return yield* runByKind(ctx, { ...call, evalContext: new SessionEvalContext(ctx) });
}

function runByKind(ctx: SessionContext, call: ProgramCall): Steps<ProgramResult | undefined> {
  const { program } = call.plan;
  return program?.kind === 'change'
    ? runChange(ctx, call, program)
    : runRead(ctx, call, must(program));
}

function* runRead(
  ctx: SessionContext,
  call: ProgramCall,
  program: ReadProgram,
): Steps<ProgramResult> {
  const { plan, route } = call;
  if (plan.parents.length > 0) yield* wait(shareParents(ctx, plan));
  const reading = program.run(frameOfCall(ctx, call));
  const row = reading instanceof Promise ? yield* wait(reading) : reading;
  countRoute(ctx, route);
  return { plan, row };
}

function* runChange(
  ctx: SessionContext,
  call: ProgramCall,
  program: ChangeProgram,
): Steps<ProgramResult | undefined> {
  const { plan, route } = call;
  const isOwn = ctx.block === undefined;
  if (plan.parents.length > 0) {
    if (isOwn && !(yield* wait(ctx.shared.kv.admitsWriters(plan.parents)))) return undefined;
    const sharing = shareParents(ctx, plan);
    if (sharing !== undefined) yield* wait(sharing);
  }
  // The keys will probably lie in several ranges again. A transaction that is open while the row waits for its sequence
  // numbers can gather meanwhile (TXN-1).
  const isSpread = isOwn && program.usesSequences && ctx.shared.leaderRuns.spread.has(program);
  if (isSpread) ctx.beginBlock(false, { mayPresume: true });
  let frame = frameOfCall(ctx, call);
  const { unconfirmed } = ctx.sequences;
  const showsRow = program.compiled.change.returning.length > 0;
  const hidesNumbers = call.isDirect === true && program.onlyStoresNumbers && (isOwn || !showsRow);
  try {
    let args = bindChange(ctx, program, frame, hidesNumbers);
    if (args instanceof Suspended) args = yield* args.steps;
    if (args === 'declined') return undefined;
    let isRefused = false;
    if (route === 'row in its own transaction') {
      isRefused = !ctx.shared.leaderRuns.isWorthTrying(program);
      ctx.shared.leaderRuns.noteSkipped(program);
    } else if (args !== undefined && route === 'row at its leader') {
      const write = writeOf(ctx, program, args);
      const commit = isSpread
        ? undefined
        : write &&
          (yield* wait(
            ctx.shared.kv.runAtLeader(write, ctx.signal, ctx.advisory.group, unconfirmed.pending),
          ));
      if (commit !== undefined) {
        unconfirmed.clear();
        ctx.shared.leaderRuns.note(program, true);
        return yield* wait(committed(ctx, plan, must(write), commit));
      }
      // The holder of an advisory lock has reasons of its own, which must not slow down other sessions.
      isRefused = !ctx.advisory.isInUse && noteNotRun(ctx, program, write, isSpread);
    } else if (
      args !== undefined &&
      route === 'row with the commit' &&
      tryDefer(ctx, program, args)
    )
      return changed(ctx, plan, route, NO_ROW, 'update');
    if (program.hasTriggers || deletesOwnRow(ctx, args)) return undefined;
    if (ctx.block === undefined) {
      // A leader refuses an INSERT mostly because a check fails, so its checks are then not worth presuming.
      const isLikelyToFail = isRefused && program.compiled.change.kind === 'insert';
      ctx.beginBlock(false, { mayPresume: !program.isQuery && !isLikelyToFail });
      frame = frameOfCall(ctx, call);
    }
    if (isOwn && plan.parents.length > 0) yield* wait(shareParents(ctx, plan));
    let row = args && program.runIn(frame, args);
    if (row instanceof Promise) row = yield* wait(row);
    if (args !== undefined && row !== undefined) {
      ctx.related.countChanges(program.compiled.table.id, args.write, 1);
      if (args.write === 'delete')
        ctx.portals.keyChanges.add(program.compiled.table, must(args.key), undefined);
    } else if (program.isQuery) return undefined;
    if (showsRow && unconfirmed.pending !== undefined) yield* unconfirmed.confirm();
    countRoute(ctx, isOwn ? 'row in its own transaction' : 'row in the block');
    return { plan, row };
  } catch (error) {
    yield* checkOutdatedDefaults(ctx, error, plan.tables);
    if (plan.command === 'INSERT')
      yield* checkSchemaOfRejection(error, program.table, frame.execution);
    throw error;
  }
}

/** Such a change needs the operators, which keep the row for replication slots. */
export function deletesOwnRow(
  { related }: Pick<SessionContext, 'related'>,
  args: ChangeArguments | undefined,
): boolean {
  if (args?.write !== 'delete' || args.key === undefined) return false;
  return related.transientRows?.mayBeTransient(args.key) === true;
}

/** Records why a change has not run at its leader. Returns true if the leader has refused it. */
function noteNotRun(
  { shared: { kv, leaderRuns } }: SessionContext,
  program: ChangeProgram,
  write: LeaderWrite | undefined,
  wasSpread: boolean,
): boolean {
  if (write !== undefined && !kv.isInOneRange(write)) leaderRuns.spread.add(program);
  else if (wasSpread) leaderRuns.spread.delete(program);
  else {
    leaderRuns.note(program, false);
    return true;
  }
  return false;
}

/** Computes the arguments of a change. Returns undefined if it cannot change a row. */
export function bindChange(
  ctx: SessionContext,
  program: ChangeProgram,
  frame: Frame,
  hidesNumbers = false,
): ChangeArguments | undefined | 'declined' | Suspended<ChangeArguments | undefined> {
  const links = program.linksIn(frame);
  if (links === undefined) return 'declined';
  const triggers = program.hasTriggers
    ? programTriggers(ctx.shared, ctx.settings.config.searchPath, frame.ctx)
    : undefined;
  const binding = program.bind(frame, links, triggers);
  return program.usesSequences && binding instanceof Suspended
    ? new Suspended(withSequences(ctx, program, binding.steps, hidesNumbers))
    : binding;
}

function* withSequences<T>(
  ctx: SessionContext,
  program: ChangeProgram,
  steps: Steps<T>,
  hidesNumbers: boolean,
): Steps<T> {
  const use = program.compiled.change.kind === 'insert' ? 'insert' : 'change';
  ctx.sequences.begin(sequenceNames(ctx), use, hidesNumbers ? program.table.tableId : undefined);
  try {
    return yield* steps;
  } finally {
    // Unused numbers go back now, because nothing may fail once the leader has committed.
    if (ctx.sequences.isInUse) yield* ctx.sequences.end();
  }
}

export function writeOf(
  ctx: SessionContext,
  program: ChangeProgram,
  args: ChangeArguments,
): LeaderWrite | undefined {
  return leaderWriteOf(program.compiled, args, senderOf(ctx, program));
}

function senderOf(
  { shared, settings, rights }: SessionContext,
  { encoder }: ChangeProgram,
): Sender {
  return {
    kv: shared.kv,
    encoder,
    searchPath: settings.config.searchPath,
    rightsTs: rights.verifiedTs,
  };
}

/** Completes a change that its leader has committed. */
export function committed(
  ctx: SessionContext,
  plan: Plan,
  write: LeaderWrite,
  commit: ProgramCommit,
): MaybePromise<ProgramResult> {
  ctx.lastCommitTs = commit.ts;
  // The leader has compared the mark, and a committed statement must not be retried.
  ctx.rights.usesUnfenced = false;
  return thenMaybe(write.resultOf(commit), (row) =>
    changed(ctx, plan, 'row at its leader', row, write.kind),
  );
}

/** A deferred change runs at the commit, when the session's state may differ. It therefore gets only its clock. */
function tryDefer(ctx: SessionContext, program: ChangeProgram, args: ChangeArguments): boolean {
  const { frame } = args;
  const { transactionMicros, timeZone } = frame.ctx;
  const clock = programContext(
    { transactionMicros, statementMicros: microsOf(ctx.time.statementMs), timeZone },
    frame.ctx.offloader !== undefined,
  );
  const later = { ...args, frame: { ...frame, execution: undefined, ctx: clock } };
  return must(ctx.block).txn.tryDefer(
    new BoundChange(program.compiled, later, senderOf(ctx, program)),
  );
}

/** Counts a row that is changed outside the session's transaction. */
function changed(
  ctx: SessionContext,
  plan: Plan,
  route: RowRoute,
  row: Row,
  kind: RowWrite,
): ProgramResult {
  const { compiled } = plan.program as ChangeProgram;
  const { block, shared, tally } = ctx;
  const { id } = compiled.table;
  if (block === undefined) {
    shared.changes.add(id, 1);
    shared.usage.addRows(ctx.databaseCounts, id, kind, 1);
  } else block.changes.add(id, kind, 1);
  if (kind !== 'insert') shared.usage.addRows(ctx.databaseCounts, id, 'fetch', 1);
  if (tally !== undefined && compiled.change.kind !== 'insert') tally.rows++;
  countRoute(ctx, route);
  return { plan, row };
}

/**
 * Sends the result, and returns the command tag, or undefined if the portal is suspended. It cannot be canceled,
 * because the statement may have committed.
 */
export function respond(
  { plan, row }: ProgramResult,
  sink: RunMode['sink'],
  maxRows: number,
  portal: Portal | undefined,
): MaybePromise<string | undefined> {
  const { columns } = plan;
  const tag = must(plan.program).tag(row === undefined ? 0 : 1);
  if (portal !== undefined) {
    portal.isDone = true;
    portal.programPlan = plan;
  }
  if (columns === undefined) return tag;
  sink.columns(columns);
  if (row === undefined) return tag;
  const sending = sink.row(row);
  // EXECUTE ignores the row limit. Its portal would run the statement again if it were resumed.
  const isAtLimit = maxRows === 1 && portal !== undefined;
  return sending === undefined && !isAtLimit
    ? tag
    : afterRow(sending, sink, isAtLimit ? undefined : tag);
}

function afterRow(
  sending: MaybePromise<void>,
  sink: RunMode['sink'],
  tag: string | undefined,
): MaybePromise<string | undefined> {
  return thenMaybe(sending, () => {
    // As in PostgreSQL, a portal that reaches its row limit is suspended even if no rows remain.
    if (tag === undefined) sink.suspended();
    return tag;
  });
}
