/**
 * Runs the statements of a routine in the session's transaction. Each can restart individually, like a client's
 * statement. The snapshot advances only if everything that the enclosing statements have read is unchanged.
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { KvReads } from '../../../base/kv/kv-txn.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { MemoryBudget } from '../../exec/memory-budget.ts';
import { RowStore } from '../../exec/spill/row-store.ts';
import type { EvalContext } from '../../functions/eval-context.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { NestedRows, NestedStatement } from '../../routines/host.ts';
import type { Row } from '../../types/datum.ts';
import { executionOf } from '../run/execution.ts';
import { checkReadOnly, openPlan, shareParents } from '../run/open-plan.ts';
import { checkOutdatedDefaults } from '../run/outdated-defaults.ts';
import type { RowStream } from '../run/row-stream.ts';
import { restarting } from '../run/statement-restart.ts';
import type { ResultColumn } from '../../types/result-column.ts';
import type { ResultSink } from '../session-api.ts';
import type { SessionContext } from '../state/session-context.ts';
import type { Opening } from '../run/open-plan.ts';
import type { BufferedInserts } from './buffered-inserts.ts';
import { nameRemover } from '../../binder/named-oids.ts';
import { statementKind } from '../statements/statement-kinds.ts';
import type { Runner } from '../statements/runner.ts';
import { trackNested } from '../stats/nested-tracking.ts';
import { routineWantsNewerSnapshot, tryNewerSnapshot } from '../run/newer-snapshot.ts';
import { programFrame } from '../../plan/frame.ts';
import { ownsDraws } from '../conflicts/newer-rows.ts';
import { needsOnlyRun } from '../conflicts/only-run.ts';
import { applyModes, takePlanTurn } from '../conflicts/table-modes.ts';
import type { ValueSample } from '../../optimize/expected-values.ts';
import { genericSample, variantOf } from '../run/variant-plans.ts';
import { planCacheable } from './cached-bindings.ts';
import type { ChangeProgram } from '../../plan/programs/change-program.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';

/** What a statement needs to know about the routine that runs it. */
export interface Caller {
  readonly evalContext: EvalContext;
  /** If false, the routine must not modify data. */
  readonly isVolatile: boolean;
  readonly reads: KvReads | undefined;
  readonly inserts: BufferedInserts;
  /** Whether inserts may be buffered, which requires that no exception handler is active. */
  readonly mayBuffer: boolean;
}

interface RunOptions extends Pick<Caller, 'evalContext' | 'isVolatile' | 'reads'> {
  readonly isOneOfMany: boolean;
  readonly hold: Opening['hold'];
  readonly ownsDraws: boolean;
}

export function* runPlanned(
  ctx: SessionContext,
  statement: NestedStatement<Plan>,
  caller: Caller,
): Steps<NestedRows> {
  if (routineWantsNewerSnapshot(ctx)) yield* tryNewerSnapshot(must(ctx.block));
  const first = yield* firstPlanOf(ctx, statement, false);
  const plan = first.classify ? yield* variantFor(ctx, statement, first) : first;
  const { inserts } = caller;
  const isOneOfMany = plan.command === 'INSERT' && inserts.isRepeated(plan);
  const isHeld = isOneOfMany && plan.isBareInsert && caller.mayBuffer;
  // Flush the buffer before the statement begins, because a restart of the statement would undo these writes.
  if (isHeld ? inserts.isFull : !inserts.isEmpty) yield* inserts.write();
  let attempts = 0;
  const { evalContext, isVolatile, reads } = caller;
  const hold = isHeld ? inserts.buffer : undefined;
  const how = { evalContext, isVolatile, reads, isOneOfMany, hold, ownsDraws: ownsDraws(ctx) };
  ctx.advisory.beginStatement();
  const start = restarting(
    ctx,
    () => attempt(ctx, attempts++ === 0 ? plan : undefined, statement, how),
    { isWriting: !plan.isReadOnly, discard: (rows) => rows.close() },
  );
  const isTracked = ctx.settings.config.tracking === 'all';
  return yield* isTracked ? trackNested(ctx, statement, plan, start) : start;
}

/** A statement that is planned for one execution needs no generic plan. */
function firstPlanOf(
  ctx: SessionContext,
  statement: NestedStatement<Plan>,
  mustRebind: boolean,
): Steps<Plan> {
  const { isCached, allowsVariants, parameters } = statement;
  if (
    isCached === true ||
    allowsVariants !== true ||
    parameters.length === 0 ||
    !isRewriteOn('plan variants')
  )
    return statement.plan(mustRebind);
  return planVariant(ctx, statement, { ...genericSample(ctx), parameters });
}

function* variantFor(
  ctx: SessionContext,
  statement: NestedStatement<Plan>,
  generic: Plan,
): Steps<Plan> {
  if (statement.allowsVariants !== true) return generic;
  return yield* variantOf(ctx, generic, statement.parameters, {
    plan: (sample) => planVariant(ctx, statement, sample),
    isCached: () => statement.isCached === true,
  });
}

function* planVariant(
  ctx: SessionContext,
  statement: NestedStatement<Plan>,
  sample: ValueSample,
): Steps<Plan> {
  return (yield* planCacheable(ctx, statement, statement.variables(), true, sample)).value;
}

/** Runs one attempt of a statement. If `known` is undefined, the statement is planned again. */
function* attempt(
  ctx: SessionContext,
  known: Plan | undefined,
  statement: NestedStatement<Plan>,
  how: RunOptions,
): Steps<NestedRows> {
  // The restart has forgotten when the numbers that were fetched ahead were drawn.
  if (known === undefined && how.ownsDraws) yield* ctx.sequences.end();
  const plan =
    known ?? (yield* variantFor(ctx, statement, yield* firstPlanOf(ctx, statement, true)));
  checkReadOnly(ctx, plan);
  if (ctx.block !== undefined && plan.tables.length > 0) ctx.block.routineAccessCount++;
  ctx.block?.drawOrder.uses.add(plan.columnUses);
  (ctx.recorder.replayed?.statement ?? ctx.statement)?.addScans(plan.drawUses.scans);
  // A query whose command is a function's name changes data only through that function.
  const isChange = !plan.isReadOnly && !plan.command.endsWith('()');
  if (isChange && !how.isVolatile) throw notVolatile(plan.command);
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
    return yield* byOperators(ctx, plan, statement, how);
  if (needsTurn) yield* takePlanTurn(ctx, plan);
  if (plan.parents.length > 0) yield* wait(shareParents(ctx, plan));
  const isOff = ctx.settings.config.rowPrograms === 'off' || ctx.shared.observer?.isOn === true;
  try {
    const few = isOff ? undefined : yield* asProgram(ctx, plan, statement, how);
    if (few !== undefined) return few;
  } catch (error) {
    if (isChange) yield* checkOutdatedDefaults(ctx, error, plan.tables);
    throw error;
  }
  return yield* byOperators(ctx, plan, statement, how);
}

function notVolatile(command: string): SqlError {
  return notSupported(`${command} is not allowed in a non-volatile function`);
}

/** Runs the statement's row program. Returns undefined if the operators must run it instead. */
function* asProgram(
  ctx: SessionContext,
  { program, columns, isBareInsert }: Plan,
  { parameters }: NestedStatement<Plan>,
  { evalContext, reads, isOneOfMany, hold }: RunOptions,
): Steps<NestedRows | undefined> {
  if (program === undefined) return undefined;
  const frame = programFrame(executionOf(ctx, { parameters, evalContext, isOneOfMany }));
  if (program.kind === 'read') {
    // Only the transaction has the revisions.
    if (reads !== undefined && program.readsRevision) return undefined;
    frame.execution.reads = reads;
    frame.execution.isInterleaved = reads !== undefined;
    const reading = program.run(frame);
    const row = reading instanceof Promise ? yield* wait(reading) : reading;
    return new FewRows(columns, row === undefined ? [] : [row], undefined);
  }
  if (hold !== undefined && isBareInsert) {
    frame.execution.hold = hold;
    return new FewRows(undefined, [], yield* program.buffer(frame));
  }
  const links = program.linksIn(frame);
  if (links === undefined) return undefined;
  if (program.hasTriggers && !(yield* mayFireTriggers(ctx, program))) return undefined;
  const args = yield* program.bind(frame, links, ctx.triggers);
  const row = args && (yield* program.runIn(frame, args));
  if (row === undefined && (program.isQuery || args?.isRefused === true)) return undefined;
  const count = row === undefined ? 0 : 1;
  if (args !== undefined) ctx.related.countChanges(program.compiled.table.id, args.write, count);
  return new FewRows(columns, row === undefined || columns === undefined ? [] : [row], count);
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

function* byOperators(
  ctx: SessionContext,
  plan: Plan,
  nested: NestedStatement<Plan>,
  how: RunOptions,
): Steps<NestedRows> {
  const { parameters, isInterleaved: isSuspending, parsed } = nested;
  const { reads, isOneOfMany, hold } = how;
  const opening = {
    parameters,
    isSuspending,
    reads,
    isOneOfMany,
    nested,
    hold: plan.isBareInsert ? hold : undefined,
    // A restart would not take back buffered rows.
    ownsDraws: how.ownsDraws && hold === undefined,
  };
  const rows = must(yield* openPlan(ctx, plan, opening));
  const changed = parsed.statement.kind === 'query' ? undefined : rows.changed;
  return new StreamedRows(ctx, rows, plan.columns, changed);
}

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
    return wait(this.#rows[this.#at++]);
  }

  close(): void {
    this.#at = this.#rows.length;
  }
}

class StreamedRows implements NestedRows {
  readonly columns: NestedRows['columns'];
  readonly changed: number | undefined;
  readonly #ctx: Pick<SessionContext, 'scratch' | 'settings'>;
  readonly #stream: RowStream;
  readonly #removeNames: ((row: Row) => Row) | undefined;
  /** The rows that were still unread when the transaction ended. */
  #materialized: RowStore | undefined;
  #at = 0;

  constructor(
    ctx: Pick<SessionContext, 'scratch' | 'settings'>,
    stream: RowStream,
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
  ctx: Pick<SessionContext, 'block' | 'sequences' | 'settings' | 'sink'>,
  runner: Pick<Runner, 'run'>,
  statement: NestedStatement<Plan>,
  { isVolatile, inserts }: Caller,
): Steps<NestedRows> {
  yield* inserts.write();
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
  if (routineWantsNewerSnapshot(ctx, usesRows)) yield* tryNewerSnapshot(must(ctx.block));
  const sink = new CollectingSink(ctx);
  const job = {
    text,
    parsed,
    parameters: { values: parameters, types: [] },
    variables: statement.variables(),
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
