/**
 * Runs the statements of a routine in the session's transaction. Each can restart individually, like a client's
 * statement. The snapshot advances only if everything that the enclosing statements have read is unchanged.
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { NO_STEPS, wait } from '../../../base/steps.ts';
import type { KvReads } from '../../../base/kv/kv-txn.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { Suspended } from '../../exec/evaluation-wait.ts';
import { MemoryBudget } from '../../exec/memory-budget.ts';
import { RowStore } from '../../exec/spill/row-store.ts';
import type { EvalContext } from '../../functions/eval-context.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { NestedRows, NestedStatement, Outcome } from '../../routines/host.ts';
import type { Row } from '../../types/datum.ts';
import { executionOf } from '../run/execution.ts';
import { noteDependencies, checkReadOnly, openPlan, shareParents } from '../run/open-plan.ts';
import { checkOutdatedDefaults } from '../run/outdated-defaults.ts';
import { deletesOwnRow } from '../run/program-runner.ts';
import type { Job } from '../run/job.ts';
import type { RowStream } from '../run/row-stream.ts';
import { type DataStatement, restarting } from '../run/statement-restart.ts';
import type { ResultColumn } from '../../types/result-column.ts';
import type { ResultSink } from '../session-api.ts';
import type { SessionContext } from '../state/session-context.ts';
import type { Opening } from '../run/open-plan.ts';
import type { BufferedInserts } from './buffered-inserts.ts';
import { nameRemover } from '../../binder/named-oids.ts';
import { statementKind } from '../statements/statement-kinds.ts';
import type { Runner } from '../statements/runner.ts';
import { trackNested } from '../stats/nested-tracking.ts';
import { routineWantsNewerSnapshot, tryNewerSnapshotInRoutine } from '../run/newer-snapshot.ts';
import { type Frame, programFrame } from '../../plan/frame.ts';
import { ownsDraws } from '../conflicts/newer-rows.ts';
import { confirmSkippedWaits } from '../conflicts/skipped-waits.ts';
import { needsOnlyRun } from '../conflicts/only-run.ts';
import { applyModes, takePlanTurn } from '../conflicts/table-modes.ts';
import type { ValueSample } from '../../optimize/expected-values.ts';
import { genericSample, variantOf } from '../run/variant-plans.ts';
import { planCacheable } from './cached-bindings.ts';
import type { ChangeProgram } from '../../plan/programs/change-program.ts';
import type { ReadProgram } from '../../plan/programs/read-program.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import { changedRowTests } from '../run/changed-rows.ts';
import { LockedLoopRows } from './locked-loop-rows.ts';

/** What a statement needs to know about the routine that runs it. */
export interface Caller {
  readonly evalContext: EvalContext;
  /** If false, the routine must not modify data. */
  readonly isVolatile: boolean;
  readonly reads: KvReads | undefined;
  readonly inserts: BufferedInserts;
  /** Whether inserts may be buffered, which requires that no exception handler is active. */
  readonly mayBuffer: boolean;
  /** Writes the rows that the enclosing statements have buffered. Undefined if the statement cannot see any. */
  readonly flushOuter?: (() => Steps<void>) | undefined;
}

/** A loop calls this for each of its statements, so the usual case allocates no generator before the attempt. */
export function runPlanned(
  ctx: SessionContext,
  statement: NestedStatement<Plan>,
  caller: Caller,
): Steps<NestedRows> {
  const plan = routineWantsNewerSnapshot(ctx) ? undefined : statement.cachedPlan?.();
  return plan === undefined || plan.classify !== undefined
    ? planAndRun(ctx, statement, caller)
    : new NestedRun(ctx, statement, plan, caller).flushAndStart();
}

function* planAndRun(
  ctx: SessionContext,
  statement: NestedStatement<Plan>,
  caller: Caller,
): Steps<NestedRows> {
  if (routineWantsNewerSnapshot(ctx)) yield* tryNewerSnapshotInRoutine(ctx);
  const first = statement.cachedPlan?.() ?? (yield* firstPlanOf(ctx, statement, false));
  const plan = first.classify ? yield* variantFor(ctx, statement, first) : first;
  return yield* new NestedRun(ctx, statement, plan, caller).flushAndStart();
}

/** A statement that is planned for one execution needs no generic plan. */
function firstPlanOf(
  ctx: SessionContext,
  statement: NestedStatement<Plan>,
  mustRebind: boolean,
): Steps<Plan> {
  const { allowsVariants, parameters } = statement;
  if (
    statement.cachedPlan !== undefined ||
    allowsVariants !== true ||
    parameters.length === 0 ||
    !isRewriteOn('plan variants')
  )
    return statement.plan(mustRebind);
  return planVariant(ctx, statement, { ...genericSample(ctx), parameters });
}

function* planOf(
  ctx: SessionContext,
  statement: NestedStatement<Plan>,
  mustRebind: boolean,
): Steps<Plan> {
  return yield* variantFor(ctx, statement, yield* firstPlanOf(ctx, statement, mustRebind));
}

function* variantFor(
  ctx: SessionContext,
  statement: NestedStatement<Plan>,
  generic: Plan,
): Steps<Plan> {
  if (statement.allowsVariants !== true) return generic;
  return yield* variantOf(ctx, generic, statement.parameters, {
    plan: (sample) => planVariant(ctx, statement, sample),
    isCached: () => statement.cachedPlan !== undefined,
  });
}

function* planVariant(
  ctx: SessionContext,
  statement: NestedStatement<Plan>,
  sample: ValueSample,
): Steps<Plan> {
  return (yield* planCacheable(ctx, statement, statement.variables(), true, sample)).value;
}

/** One execution of a planned statement, with its restarts. */
class NestedRun implements DataStatement<NestedRows> {
  readonly isWriting: boolean;
  readonly #ctx: SessionContext;
  readonly #statement: NestedStatement<Plan>;
  /** The plan of the first attempt. */
  readonly #plan: Plan;
  readonly #caller: Caller;
  readonly #isOneOfMany: boolean;
  readonly #hold: Opening['hold'];
  #ownsDraws = false;

  constructor(ctx: SessionContext, statement: NestedStatement<Plan>, plan: Plan, caller: Caller) {
    const { inserts, mayBuffer } = caller;
    this.isWriting = !plan.isReadOnly;
    this.#ctx = ctx;
    this.#statement = statement;
    this.#plan = plan;
    this.#caller = caller;
    this.#isOneOfMany = plan.command === 'INSERT' && inserts.isRepeated(plan);
    this.#hold = this.#isOneOfMany && plan.isBareInsert && mayBuffer ? inserts.buffer : undefined;
  }

  /** Buffered rows are written before the statement begins, because a restart of the statement would undo that. */
  flushAndStart(): Steps<NestedRows> {
    const needsOuter =
      this.#caller.flushOuter !== undefined &&
      !this.#ctx.triggers.unwritten.every(({ table }) => this.#commutesWith(table));
    return needsOuter || this.#needsInserts ? this.#afterFlush(needsOuter) : this.#start();
  }

  get #needsInserts(): boolean {
    const { inserts } = this.#caller;
    if (this.#hold !== undefined) return inserts.isFull;
    return !inserts.isEmpty && !inserts.tables.every((table) => this.#commutesWith(table));
  }

  /** Whether the statement cannot tell if the new rows of a table are written before or after it. */
  #commutesWith(table: TableDescriptor | undefined): boolean {
    const { confinedTo } = this.#plan;
    if (table === undefined || confinedTo === undefined || table.family !== undefined) return false;
    return !confinedTo.includes(table.id) && isRewriteOn('keep inserts buffered');
  }

  *#afterFlush(needsOuter: boolean): Steps<NestedRows> {
    const { flushOuter, inserts } = this.#caller;
    if (needsOuter) yield* must(flushOuter)();
    if (this.#needsInserts) yield* inserts.write();
    return yield* this.#start();
  }

  #start(): Steps<NestedRows> {
    const ctx = this.#ctx;
    this.#ownsDraws = ownsDraws(ctx);
    ctx.advisory.beginStatement();
    const start = restarting(
      ctx,
      (restarts) => (restarts === 0 ? this.#attempt(this.#plan) : this.#replan()),
      this,
    );
    const isTracked = ctx.settings.config.tracking === 'all';
    return isTracked ? trackNested(ctx, this.#statement, this.#plan, start) : start;
  }

  discard(rows: NestedRows): void {
    rows.close();
  }

  *#replan(): Steps<NestedRows> {
    const [ctx, statement] = [this.#ctx, this.#statement];
    // The restart has forgotten when the numbers that were fetched ahead were drawn.
    if (this.#ownsDraws) yield* ctx.sequences.end();
    return yield* this.#attempt(yield* planOf(ctx, statement, true));
  }

  #attempt(plan: Plan): Steps<NestedRows> {
    const ctx = this.#ctx;
    checkReadOnly(ctx, plan);
    if (ctx.block !== undefined && plan.tables.length > 0) ctx.block.routineAccessCount++;
    ctx.block?.drawOrder.uses.add(plan.columnUses);
    (ctx.recorder.replayed?.statement ?? ctx.statement)?.addScans(plan.drawUses.scans);
    const isChange = changesData(plan);
    if (isChange && !this.#caller.isVolatile) throw notVolatile(plan.command);
    const needsTurn = applyModes(ctx, plan);
    // Only the operators protect a rerun or a copy (TXN-43), and check a time that is older than the turn (TXN-41).
    const hasOlderTime = needsTurn && !ctx.turn.isWanted && ctx.block?.drawOrder.hasTime === true;
    const endsExemption = isChange && ctx.block?.copies?.needsChanges === true;
    if (
      hasOlderTime ||
      endsExemption ||
      (isChange && ctx.block !== undefined && needsOnlyRun(ctx, ctx.block)) ||
      ctx.reruns.isDue ||
      ctx.reruns.exposedTo?.isInDefiner === true
    )
      return this.#byOperators(plan);
    return needsTurn || plan.parents.length > 0
      ? this.#afterTurn(plan, needsTurn)
      : this.#execute(plan);
  }

  *#afterTurn(plan: Plan, needsTurn: boolean): Steps<NestedRows> {
    if (needsTurn) yield* takePlanTurn(this.#ctx, plan);
    if (plan.parents.length > 0) yield* wait(shareParents(this.#ctx, plan));
    return yield* this.#execute(plan);
  }

  #execute(plan: Plan): Steps<NestedRows> {
    const ctx = this.#ctx;
    const { program } = plan;
    const { evalContext, reads } = this.#caller;
    const isOff = ctx.settings.config.rowPrograms === 'off' || ctx.shared.observer?.isOn === true;
    // Only the transaction has the revisions.
    const lacksRevision = reads !== undefined && program?.kind === 'read' && program.readsRevision;
    if (program === undefined || isOff || lacksRevision) return this.#byOperators(plan);
    noteDependencies(ctx, plan);
    const { parameters } = this.#statement;
    const isOneOfMany = this.#isOneOfMany;
    const frame = programFrame(executionOf(ctx, { parameters, evalContext, isOneOfMany }));
    return program.kind === 'read'
      ? this.#read(plan, program, frame)
      : this.#change(plan, program, frame);
  }

  *#read(plan: Plan, program: ReadProgram, frame: Frame): Steps<NestedRows> {
    const { reads } = this.#caller;
    frame.execution.reads = reads;
    frame.execution.isInterleaved = reads !== undefined;
    try {
      const reading = program.run(frame);
      const row = reading instanceof Promise ? yield* wait(reading) : reading;
      return new FewRows(plan.columns, row === undefined ? NO_ROWS : [row], undefined);
    } catch (error) {
      return yield* this.#fail(plan, error);
    }
  }

  *#change(plan: Plan, program: ChangeProgram, frame: Frame): Steps<NestedRows> {
    const ctx = this.#ctx;
    const { columns } = plan;
    try {
      if (this.#hold !== undefined && plan.isBareInsert) {
        frame.execution.hold = this.#hold;
        return new FewRows(undefined, NO_ROWS, yield* program.buffer(frame));
      }
      const links = program.linksIn(frame);
      if (links !== undefined && (!program.hasTriggers || (yield* mayFireTriggers(ctx, program)))) {
        let args = program.bind(frame, links, ctx.triggers);
        if (args instanceof Suspended) args = yield* args.steps;
        const isDeclined = deletesOwnRow(ctx, args);
        let row = args && !isDeclined ? program.runIn(frame, args) : undefined;
        if (row instanceof Promise) row = yield* wait(row);
        if (row !== undefined || !(isDeclined || program.isQuery || args?.isRefused === true)) {
          const count = row === undefined ? 0 : 1;
          if (args !== undefined)
            ctx.related.countChanges(program.compiled.table.id, args.write, count);
          if (args?.write === 'delete' && count > 0)
            ctx.portals.keyChanges.add(program.compiled.table, must(args.key), undefined);
          const rows = row === undefined || columns === undefined ? NO_ROWS : [row];
          return new FewRows(columns, rows, count);
        }
      }
    } catch (error) {
      return yield* this.#fail(plan, error);
    }
    return yield* this.#byOperators(plan);
  }

  *#fail(plan: Plan, error: unknown): Steps<never> {
    if (changesData(plan)) yield* checkOutdatedDefaults(this.#ctx, error, plan.tables);
    throw error;
  }

  *#byOperators(plan: Plan): Steps<NestedRows> {
    const nested = this.#statement;
    const opening = {
      parameters: nested.parameters,
      isSuspending: nested.isInterleaved,
      reads: this.#caller.reads,
      isOneOfMany: this.#isOneOfMany,
      nested,
      hold: plan.isBareInsert ? this.#hold : undefined,
      // A restart would not take back buffered rows.
      ownsDraws: this.#ownsDraws && this.#hold === undefined,
    };
    const rows = must(yield* openPlan(this.#ctx, plan, opening));
    const changed = nested.parsed.statement.kind === 'query' ? undefined : rows.changed;
    try {
      const tests =
        plan.cursorKeys.length === 0
          ? undefined
          : yield* changedRowTests(this.#ctx.block?.txn, plan);
      const stream = tests ? new LockedLoopRows(rows, plan.columns?.length ?? 0, tests) : rows;
      return new StreamedRows(this.#ctx, stream, plan.columns, changed);
    } catch (error) {
      rows.close();
      throw error;
    }
  }
}

/** A query whose command is a function's name changes data only through that function. */
function changesData({ isReadOnly, command }: Plan): boolean {
  return !isReadOnly && !command.endsWith('()');
}

function notVolatile(command: string): SqlError {
  return notSupported(`${command} is not allowed in a non-volatile function`);
}

/** The triggers must be pure, because the operators fire them again if the program is refused. */
function* mayFireTriggers(
  { triggers }: Pick<SessionContext, 'triggers'>,
  { compiled }: ChangeProgram,
): Steps<boolean> {
  if (triggers.isReplica) return false;
  for (const trigger of compiled.triggers)
    if (!(yield* triggers.isPure(compiled.table, trigger))) return false;
  return true;
}

const NO_ROWS: readonly Row[] = [];

class FewRows implements NestedRows {
  readonly columns: NestedRows['columns'];
  readonly changed: number | undefined;
  readonly #rows: readonly Row[];
  #at = 0;

  constructor(columns: NestedRows['columns'], rows: readonly Row[], changed: number | undefined) {
    this.columns = columns;
    this.changed = changed;
    this.#rows = rows;
  }

  next(): Steps<Row | undefined> {
    const row = this.tryNext();
    return row === undefined ? NO_STEPS : wait(row);
  }

  tryNext(): Row | undefined {
    return this.#at < this.#rows.length ? this.#rows[this.#at++] : undefined;
  }

  close(): void {
    this.#at = this.#rows.length;
  }
}

class StreamedRows implements NestedRows {
  readonly columns: NestedRows['columns'];
  readonly changed: number | undefined;
  readonly #ctx: Pick<SessionContext, 'scratch' | 'settings'>;
  readonly #stream: RowStream | LockedLoopRows;
  readonly #removeNames: ((row: Row) => Row) | undefined;
  /** The rows that were still unread when the transaction ended. */
  #materialized: RowStore | undefined;
  #at = 0;

  constructor(
    ctx: Pick<SessionContext, 'scratch' | 'settings'>,
    stream: RowStream | LockedLoopRows,
    columns: NestedRows['columns'],
    changed: number | undefined,
  ) {
    this.columns = columns;
    this.changed = changed;
    this.#ctx = ctx;
    this.#stream = stream;
    this.#removeNames = nameRemover(columns);
  }

  *next(): Steps<Row | undefined> {
    const held = this.#materialized;
    if (held !== undefined && this.#at >= held.count) return undefined;
    const row = yield* held === undefined ? this.#stream.next() : held.get(this.#at++);
    return row && (this.#removeNames?.(row) ?? row);
  }

  tryNext(): Row | undefined {
    const row = this.#materialized === undefined ? this.#stream.tryNext() : undefined;
    return row && (this.#removeNames?.(row) ?? row);
  }

  fetchInGroups(): void {
    if (this.#stream instanceof LockedLoopRows) this.#stream.isInGroups = true;
  }

  *materialize(): Steps<void> {
    if (this.#materialized !== undefined) return;
    const { workMemBytes } = this.#ctx.settings.config;
    const { memory } = this.#stream;
    const held = new RowStore(new MemoryBudget('FOR loop', { workMemBytes, memory }), this.#ctx);
    this.#materialized = held;
    for (let row = yield* this.#stream.next(); row; row = yield* this.#stream.next()) held.add(row);
  }

  close(): void {
    this.#materialized?.close();
    this.#stream.close();
  }
}

/** Runs a utility statement, that is, one without a query plan. */
export function* runUtility(
  ctx: SessionContext,
  runner: Pick<Runner, 'run'>,
  statement: NestedStatement<Plan>,
  { isVolatile, inserts, flushOuter }: Caller,
): Steps<NestedRows> {
  if (flushOuter !== undefined) yield* flushOuter();
  yield* inserts.write();
  if (statement.parsed.statement.kind !== 'notify') yield* wait(confirmSkippedWaits(ctx));
  if (ctx.block !== undefined) ctx.block.routineAccessCount++;
  const { text, parsed, parameters } = statement;
  const { kind } = parsed.statement;
  const { inRoutine, isReadOnly, usesRows } = statementKind(kind);
  if (inRoutine === 'transaction control')
    throw notSupported('unsupported transaction command in a function');
  if (inRoutine === 'copy') throw notSupported('cannot COPY to/from client in a function');
  const isAll = parsed.statement.kind === 'discard' && parsed.statement.what === 'all';
  if (inRoutine === 'top level' || isAll) {
    const message = `${kind.toUpperCase()}${isAll ? ' ALL' : ''} cannot be executed from a function`;
    throw new SqlError(SQLSTATE.ACTIVE_SQL_TRANSACTION, message);
  }
  if (!isVolatile && !isReadOnly) throw notVolatile(kind.toUpperCase());
  if (inRoutine === 'session state')
    ctx.settings.mustBeUnrestricted(`execute ${kind.toUpperCase()}`);
  if (parsed.statement.kind === 'declare cursor' && parsed.statement.withHold) {
    ctx.settings.mustBeUnrestricted('create a cursor WITH HOLD');
  }
  // The statement may alter sequences, so it must start with none in use.
  if (kind !== 'fetch' && ctx.sequences.isInUse) yield* ctx.sequences.end();
  if (routineWantsNewerSnapshot(ctx, usesRows)) yield* tryNewerSnapshotInRoutine(ctx);
  const sink = new CollectingSink(ctx);
  const job = {
    text,
    parsed,
    parameters: { values: parameters, types: [] },
    variables: statement.variables(),
    cursorPlan: cursorPlanOf(ctx, statement),
  };
  const tag = yield* runner.run(job, {
    sink,
    maxRows: 0,
    isLast: false,
    isAlone: false,
  });
  const count = /^(?:MOVE|SELECT|INSERT 0|UPDATE|DELETE) (\d+)$/.exec(tag ?? '')?.[1];
  const removeNames = nameRemover(sink.given);
  const rows = removeNames === undefined ? sink.rows : sink.rows.map(removeNames);
  return new FewRows(sink.given, rows, count === undefined ? undefined : Number(count));
}

function cursorPlanOf(ctx: SessionContext, { query }: NestedStatement<Plan>): Job['cursorPlan'] {
  if (query === undefined || !isRewriteOn('cache cursor plans')) return undefined;
  let attempts = 0;
  return () => planOf(ctx, query, attempts++ > 0);
}

/**
 * Does FETCH NEXT if the row is in memory, with the same effects as `runUtility`. Otherwise it returns undefined, and
 * leaves the cursor where it is. The caller must rule out buffered rows.
 */
export function tryFetch(
  ctx: Pick<SessionContext, 'block' | 'portals' | 'recorder' | 'settings'>,
  name: string,
): Outcome | undefined {
  const portal = ctx.portals.get(name);
  if (portal?.cursor === undefined || portal.isRunning) return undefined;
  if (routineWantsNewerSnapshot(ctx, false) || !isRewriteOn('fetch from memory')) return undefined;
  // If no row is in memory, the statement repeats these effects, which does no harm.
  if (ctx.block !== undefined) ctx.block.routineAccessCount++;
  ctx.recorder.forbidReplay('it ran FETCH');
  portal.uses++;
  const { cursor, columns } = portal;
  const row = cursor.tryNext();
  return row && { columns, first: nameRemover(columns)?.(row) ?? row, count: 1 };
}

/** Collects result rows in memory, and forwards notices and parameter changes to the client. */
export class CollectingSink implements ResultSink {
  given: readonly ResultColumn[] | undefined;
  readonly rows: Row[] = [];
  readonly #ctx: Pick<SessionContext, 'settings' | 'sink'>;
  readonly #budget: MemoryBudget;

  constructor(ctx: Pick<SessionContext, 'settings' | 'sink'>) {
    this.#ctx = ctx;
    this.#budget = new MemoryBudget('function', ctx.settings.config);
  }

  columns(columns: readonly ResultColumn[]): void {
    this.given = columns;
  }

  row(values: Row): void {
    this.#budget.addRow(values);
    this.rows.push([...values]);
  }

  readonly notice: ResultSink['notice'] = (notice) => this.#ctx.sink?.notice(notice);
  readonly parameter: ResultSink['parameter'] = (...args) => this.#ctx.sink?.parameter(...args);
  readonly hasSentResults = (): boolean => true;
  readonly complete = notForRoutines;
  readonly suspended = notForRoutines;
  readonly empty = notForRoutines;
  readonly beginResults = notForRoutines;
  readonly discardResults = notForRoutines;
  readonly copyIn = notForRoutines;
  readonly copyOut = notForRoutines;
  readonly copyData = notForRoutines;
  readonly copyDone = notForRoutines;
}

function notForRoutines(): never {
  throw notSupported('this statement is not supported in a function');
}
