/** Runs the functions, procedures and triggers of one session, in its transaction. Calls are strictly nested. */
import type { Steps } from '../../../base/steps.ts';
import { run, wait } from '../../../base/steps.ts';
import type { KvReads, SessionTxn } from '../../../base/kv/kv-txn.ts';
import { KvError, SchemaMismatch } from '../../../base/kv/kv-errors.ts';
import type { BindContext } from '../../binder/bind-context.ts';
import { hasOwnContext } from '../../binder/calls/inlining.ts';
import type { Variables } from '../../binder/variables.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { permissionDenied } from '../../catalog/roles/denials.ts';
import { ownerOf, privilegesOfRole } from '../../catalog/roles/role-privileges.ts';
import { resolvedBodyOf } from '../../catalog/routines/routines.ts';
import { pathOfUnresolved } from '../../catalog/stored-names.ts';
import type { RoutineCall } from '../../algebra/routine-call.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { fromKv } from '../../errors/from-kv.ts';
import { needingRollback } from '../../errors/plan-dependent.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { evaluatingWhile, firstResult, once, waitFor } from '../../exec/evaluation-wait.ts';
import { MemoryBudget, datumBytes } from '../../exec/memory-budget.ts';
import { Yielder } from '../../exec/operator.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import type { ParsedStatement } from '../../parser/ast/ast-statement.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { Activation } from '../../routines/activation.ts';
import { ANONYMOUS_ID } from '../../routines/anonymous.ts';
import type {
  MemoryCharge,
  CachedBinding,
  NestedRows,
  NestedStatement,
  Outcome,
  StatementText,
  Subtransaction,
} from '../../routines/host.ts';
import { activationOf } from '../../routines/programs.ts';
import { listArray } from '../../types/arrays/array.ts';
import type { Datum } from '../../types/datum.ts';
import { type PlannedStatement, plannedOf } from '../../parser/planned-statement.ts';
import { TEXT } from '../../types/sql-type.ts';
import { canRestart } from '../run/statement-restart.ts';
import type { Notice } from '../../errors/notice.ts';
import type { SessionContext } from '../state/session-context.ts';
import { SessionEvalContext } from '../evaluation/session-eval-context.ts';
import type { SessionConfig, SettingsContext } from '../settings/settings.ts';
import { applyModes, chainedModesOf } from '../settings/transaction-modes.ts';
import { commitBlock, rollBackAndWait } from '../statements/transaction-statements.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import { bindCacheable, isBindingValid, planCacheable } from './cached-bindings.ts';
import { withSharedPlan } from './dynamic-plans.ts';
import { type Caller, runPlanned, runUtility, tryFetch } from './nested-statements.ts';
import type { QueryingWork } from '../../functions/eval-context.ts';
import { NestedQueries } from './nested-queries.ts';
import { fold } from '../../routines/folding.ts';
import type { Firing } from '../../exec/triggers/trigger-host.ts';
import { isStatementError } from '../../exec/triggers/trigger-host.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { isTemporaryId } from '../../catalog/temporary/temporary-ids.ts';
import { BufferedInserts } from './buffered-inserts.ts';
import type { LanguageOptions } from '../../routines/language-options.ts';
import { languageOptionsOf } from '../settings/language-settings.ts';
import { parsedText } from '../run/long-texts.ts';
import type { Runner } from '../statements/runner.ts';
import type { SessionRoutines, EventFiring } from './session-routines.ts';
import { afterCall, beforeCall } from '../conflicts/rule-enforcement.ts';
import { checkBegunRoutines, checkFence, usesSnapshots } from './routine-fences.ts';
import { confirmSkippedWaits } from '../conflicts/skipped-waits.ts';
import { endDeferral } from '../conflicts/end-deferral.ts';
import { threshold } from '../../../base/thresholds.ts';
import { requirePastExecute } from '../run/snapshot-rights.ts';

const DEPTH_MAX = 1000;
/** Number of nested calls that share one JavaScript stack. Deeper calls continue on a fresh stack. */
const CALLS_PER_STACK = threshold('routine-runner.CALLS_PER_STACK', 12, 1);
/** Savepoint name for exception blocks. A client cannot write this name. */
const SAVEPOINT = '\0';
const CURSOR_STATEMENTS: ReadonlySet<string> = new Set(['declare cursor', 'fetch', 'close']);

interface Running {
  readonly activation: Activation;
  readonly isVolatile: boolean;
  readonly reads: KvReads | undefined;
  /** The table of a trigger. */
  readonly table: TableDescriptor | undefined;
}

function runOnFreshStack(activation: Activation): Promise<void> {
  return Promise.resolve().then(() => run(activation.run()));
}

function standardPathOf(routine: RoutineDescriptor): RoutineDescriptor['standardPath'] {
  return resolvedBodyOf(routine) === undefined ? routine.standardPath : undefined;
}

export class RoutineRunner implements SessionRoutines {
  readonly inserts = new BufferedInserts();
  event: EventFiring | undefined;
  /** True while the call stack is not empty. */
  isRunning = false;
  readonly #ctx: SessionContext;
  readonly #statements: Runner;
  readonly #yielder: Yielder;
  readonly #queries: NestedQueries;
  /** The call stack, innermost call last. */
  readonly #running: Running[] = [];
  /** The tables of each active statement that is modifying rows while it calls routines. */
  readonly #changing: (readonly TableDescriptor[])[] = [];
  #evalContext: SessionEvalContext | undefined;
  /** The session configuration that `#evalContext` was created with. */
  #config: SessionConfig | undefined;
  /**
   * The user and settings of the outer statements that have buffered rows. Set while a routine with its own user or
   * settings is running, until those rows are flushed.
   */
  #outside: SettingsContext | undefined;
  #options: { readonly config: SessionConfig; readonly value: LanguageOptions } | undefined;
  #epoch = 0;
  #subtransactionCount = 0;

  constructor(ctx: SessionContext, statements: Runner) {
    this.#ctx = ctx;
    this.#statements = statements;
    this.#yielder = new Yielder(ctx);
    this.#queries = new NestedQueries(ctx);
  }

  get depth(): number {
    return this.#running.length;
  }

  isChanging(tableId: number): boolean {
    return (
      this.#changing.some((tables) => tables.some(({ id }) => id === tableId)) ||
      this.#running.some(({ table }) => table?.id === tableId)
    );
  }

  *around<T>(changing: readonly TableDescriptor[], statement: Steps<T>): Steps<T> {
    const block = this.#block;
    const mark = block.mark(this.#ctx.settings);
    const { name } = block;
    if (!this.isRunning) this.inserts.beginStatement();
    this.#changing.push(changing);
    try {
      return yield* statement;
    } catch (error) {
      this.inserts.forget();
      if (canRestart(error)) {
        block.rollbackSessionState(mark, this.#ctx.settings);
        // The restarted statement may compute another name.
        block.name = name;
      }
      throw error;
    } finally {
      this.#changing.pop();
    }
  }

  call(
    call: RoutineCall,
    args: readonly Datum[],
    reads: KvReads | undefined,
    pastTs?: Timestamp,
  ): Datum {
    return once(call.routine.name, () => {
      const present = call.isInPolicy === true ? this.#ctx.presentBlock() : undefined;
      const helper = present ?? this.#pastBlockFor(call, pastTs);
      return helper === undefined
        ? this.#call(call, args, reads, false, pastTs)
        : this.#ctx.inBlock(helper, this.#callOnView(call, args, helper.txn));
    });
  }

  #pastBlockFor(call: RoutineCall, pastTs: Timestamp | undefined): TransactionBlock | undefined {
    if (call.filtersPast !== true) return undefined;
    const asOf = pastTs ?? this.#ctx.block?.asOf;
    return asOf === undefined ? undefined : this.#ctx.pastBlock(asOf);
  }

  *#callOnView(call: RoutineCall, args: readonly Datum[], txn: SessionTxn): Steps<Datum> {
    return yield* this.#call(call, args, yield* wait(txn.view()), false);
  }

  withQueries<T>(work: () => QueryingWork<T>, reads: KvReads | undefined): T {
    return once('queries', () => {
      const evalContext = new SessionEvalContext(this.#ctx);
      const caller = {
        evalContext,
        isVolatile: false,
        reads,
        inserts: this.inserts,
        mayBuffer: false,
      };
      return this.#queries.answer(work(), caller, this.newMemoryCharge());
    });
  }

  perform(call: RoutineCall, args: readonly Datum[], mayCommit: boolean): Steps<Datum> {
    if (!this.isRunning) this.inserts.beginStatement();
    return this.#call(call, args, undefined, mayCommit);
  }

  *#call(
    call: RoutineCall,
    args: readonly Datum[],
    reads: KvReads | undefined,
    mayCommit: boolean,
    pastTs?: Timestamp,
  ): Steps<Datum> {
    if (call.folding !== undefined) return yield* fold(this, call.folding, args[0] ?? null);
    const { id, name } = call.routine;
    const routine =
      id === ANONYMOUS_ID
        ? call.routine
        : (this.#checkedVersionOf(id) ?? (yield* this.#currentVersionOf(id, name)));
    // Without an ACL, every role has EXECUTE. A native function checks no table privileges, so its role must exist.
    if (routine.acl !== undefined || routine.language === 'internal')
      yield* this.#requireExecutePrivilege(routine);
    if (this.#block.asOf !== undefined)
      yield* requirePastExecute(this.#ctx, this.#block.catalog, routine);
    if (routine.language === 'internal') {
      if (!this.inserts.isEmpty) yield* this.inserts.write();
      if (routine.volatility === 'volatile') yield* this.#flushBufferedRows();
      if (!this.isRunning) this.#evalContext = undefined;
      const native = this.#ctx.shared.features.coordFunction(routine.body);
      yield* wait(confirmSkippedWaits(this.#ctx));
      beforeCall(this.#ctx, `${routine.schema}.${name}`, native.rule);
      const result = yield* native.run(this.#ctx, args, { routine, types: call.types, pastTs });
      if (pastTs === undefined) afterCall(this.#ctx, native.rule);
      return result;
    }
    const activation = activationOf(
      this,
      routine === call.routine ? call : { ...call, routine },
      args,
    );
    activation.mayCommit = mayCommit && !routine.isSecurityDefiner && routine.settings.length === 0;
    yield* this.#run(routine, activation, reads);
    if (!this.inserts.isEmpty) yield* this.inserts.write();
    return routine.returnsSet ? listArray(activation.rows) : activation.result;
  }

  /**
   * Checks the EXECUTE privilege at run time. Defaults, checks and casts are compiled once for all users, so the binder
   * has not checked every call.
   */
  *#requireExecutePrivilege(routine: RoutineDescriptor): Steps<void> {
    const { user } = this.#ctx.settings.config;
    if (user.isSuperuser) return;
    const privileges = privilegesOfRole(yield* this.#block.catalog.roles(), user.oid);
    if (!privileges.privileges('f', routine).includes('X'))
      throw permissionDenied(routine.word, routine.name);
  }

  /** Returns the result of `#currentVersionOf` if it needs no read, as from the second call in a transaction on. */
  #checkedVersionOf(id: number): RoutineDescriptor | undefined {
    return this.#block.routinesInForce?.has(id) === true ? this.cachedRoutine(id) : undefined;
  }

  *#currentVersionOf(id: number, name: string): Steps<RoutineDescriptor> {
    for (;;) {
      const routine = yield* this.routine(id, 0, name);
      if (
        routine.language === 'internal' &&
        this.#ctx.shared.features.coordFunction(routine.body).isUnfenced === true
      )
        return routine;
      try {
        yield* this.checkSchemaFence(routine, routine.language !== 'internal');
        return routine;
      } catch (error) {
        if (!(error instanceof SchemaMismatch)) throw error;
        this.#ctx.shared.catalogCache.forget(id);
      }
    }
  }

  *checkSchemaFence(routine: RoutineDescriptor, mayDefer = false): Steps<void> {
    const { id } = routine;
    const block = this.#block;
    if (block.routinesInForce?.has(id) === true || block.catalog.isPrivate || isTemporaryId(id))
      return;
    if (mayDefer && this.#mayCheckLater(block)) (block.uncheckedRoutines ??= []).push(routine);
    else yield* checkFence(this.#ctx, block, routine);
    (block.routinesInForce ??= new Set()).add(id);
  }

  /** By the end of the outermost routine, the statement usually has a snapshot, which makes the check free. */
  #mayCheckLater({ txn }: TransactionBlock): boolean {
    const { maySkipWaits, shared } = this.#ctx;
    return maySkipWaits && txn.snapshotTs === undefined && usesSnapshots(shared.kv);
  }

  cachedRoutine(id: number, version = 0): RoutineDescriptor | undefined {
    const known = this.#block.catalog.isPrivate
      ? undefined
      : this.#ctx.shared.catalogCache.byId(id);
    return known?.kind === 'routine' && known.version >= version ? known : undefined;
  }

  *routine(id: number, version = 0, name = String(id)): Steps<RoutineDescriptor> {
    const { catalog } = this.#block;
    const { catalogCache } = this.#ctx.shared;
    if ((catalogCache.byId(id)?.version ?? version) < version) catalogCache.forget(id);
    const found = this.cachedRoutine(id) ?? (yield* catalog.byId(id));
    if (found?.kind === 'routine') return found;
    throw new SqlError(SQLSTATE.UNDEFINED_FUNCTION, `function ${name} does not exist`);
  }

  runTrigger(
    routine: RoutineDescriptor,
    activation: Activation,
    { table }: Firing,
    reads: KvReads | undefined,
  ): Steps<void> {
    return this.#run(routine, activation, reads, table);
  }

  *runEventTrigger(routine: RoutineDescriptor, firing: EventFiring): Steps<void> {
    const activation = activationOf(this, { routine, types: [], result: routine.result }, []);
    [firing.event, firing.tag].forEach((value, slot) => activation.declare(slot, TEXT, value));
    const outer = this.event;
    this.event = outer?.isRepeated === true ? { ...firing, isRepeated: true } : firing;
    this.#evalContext = undefined;
    this.#ctx.triggers.noteSchemaChange();
    if (!this.isRunning) this.inserts.beginStatement();
    try {
      yield* this.#run(routine, activation);
      yield* this.inserts.write();
    } finally {
      this.event = outer;
    }
  }

  get #hasBufferedRows(): boolean {
    return this.#ctx.triggers.unwritten.length > 0;
  }

  /**
   * Flushes the rows buffered by outer statements. This runs with those statements' user and settings, because writing
   * may call functions. A failure also belongs to those statements, since no exception handler is active yet.
   */
  *#flushBufferedRows(): Steps<void> {
    const outside = this.#outside;
    this.#outside = undefined;
    const comeBack = outside && this.#ctx.settings.switchTo(outside);
    try {
      for (const buffer of this.#ctx.triggers.unwritten) yield* buffer.flush();
    } catch (error) {
      throw needingRollback(error);
    } finally {
      comeBack?.();
    }
  }

  /** `table` is given for a trigger. */
  *#run(
    routine: RoutineDescriptor,
    activation: Activation,
    callerReads?: KvReads,
    table?: TableDescriptor,
  ): Steps<void> {
    const running = this.#running;
    if (running.length >= DEPTH_MAX) {
      throw new SqlError(SQLSTATE.STATEMENT_TOO_COMPLEX, 'stack depth limit exceeded', {
        hint: `Function and trigger calls can be nested at most ${DEPTH_MAX} levels deep.`,
      });
    }
    if (this.#ctx.block?.txn.hasDeferred === true) yield* endDeferral(this.#ctx);
    if (running.length === 0) this.#evalContext = undefined;
    const isVolatile = routine.volatility === 'volatile';
    const reads = isVolatile ? undefined : (callerReads ?? running.at(-1)?.reads);
    const leave = hasOwnContext(routine) ? yield* this.#enter(routine) : undefined;
    running.push({ activation, isVolatile, reads, table });
    this.isRunning = true;
    try {
      if (running.length % CALLS_PER_STACK.value !== 0) yield* activation.run();
      else yield* wait(runOnFreshStack(activation));
      const { block } = this.#ctx;
      if (running.length === 1 && block?.uncheckedRoutines !== undefined)
        yield* checkBegunRoutines(this.#ctx, block);
    } catch (error) {
      // A duplicate key among the buffered rows happened earlier, so that error takes precedence.
      if (isStatementError(error)) yield* this.inserts.write();
      this.inserts.forget();
      throw isVolatile ? needingRollback(error) : error;
    } finally {
      running.pop();
      this.isRunning = running.length > 0;
      leave?.();
    }
  }

  *inContextOf<T>(routine: RoutineDescriptor, steps: Steps<T>): Steps<T> {
    const leave = hasOwnContext(routine) ? yield* this.#enter(routine) : undefined;
    try {
      return yield* steps;
    } finally {
      leave?.();
    }
  }

  /** Switches to the routine's own settings and user. Returns the function that switches back. */
  *#enter(routine: RoutineDescriptor): Steps<() => void> {
    const { settings, isSecurityDefiner } = routine;
    const standardPath = standardPathOf(routine);
    // Load the roles first, because the session may not have the owner cached yet.
    const needsOwner = isSecurityDefiner || standardPath !== undefined;
    const roles = needsOwner ? yield* this.#block.catalog.roles() : undefined;
    const path =
      roles === undefined || standardPath === undefined
        ? []
        : [['search_path', pathOfUnresolved(routine, roles)] as const];
    const definer = isSecurityDefiner ? ownerOf(routine) : undefined;
    const outside = this.#ctx.settings.currentContext;
    const leave = this.#ctx.settings.enter(routine, [...settings, ...path], definer);
    if (this.#outside !== undefined || !this.#hasBufferedRows) return leave;
    this.#outside = outside;
    return () => {
      this.#outside = undefined;
      leave();
    };
  }

  get #block(): TransactionBlock {
    return this.#ctx.ensureBlock();
  }

  get epoch(): number {
    this.#renewed();
    return this.#epoch;
  }

  get runsExistsAsQuery(): boolean {
    return isRewriteOn('exists as query');
  }

  get options(): LanguageOptions {
    const { settings } = this.#ctx;
    const { config } = settings;
    if (this.#options?.config !== config) {
      this.#options = { config, value: languageOptionsOf((name) => settings.show(name)) };
    }
    return this.#options.value;
  }

  get evalContext(): SessionEvalContext {
    return this.#renewed();
  }

  #renewed(): SessionEvalContext {
    const { config } = this.#ctx.settings;
    if (this.#evalContext === undefined || config !== this.#config) {
      this.#evalContext = new SessionEvalContext(this.#ctx);
      this.#config = config;
      this.#epoch++;
    }
    return this.#evalContext;
  }

  repeat(step: () => boolean): Steps<void> {
    return evaluatingWhile(step, this.#yielder);
  }

  once<T>(steps: () => Steps<T>): T {
    return once('statement', steps);
  }

  firstResult(compute: () => Datum): Datum {
    return firstResult('expression', compute);
  }

  readonly waitFor = waitFor;
  readonly bytesOf = datumBytes;

  bind<T>(
    text: string,
    variables: Variables,
    use: (ctx: BindContext) => T,
  ): Steps<CachedBinding<T>> {
    return bindCacheable(this.#ctx, { text, parameterTypes: [], variables }, use);
  }

  plan(statement: StatementText, variables: Variables): Steps<CachedBinding<Plan>> {
    return planCacheable(this.#ctx, statement, variables);
  }

  isValid(held: CachedBinding<unknown>): boolean {
    return isBindingValid(this.#ctx, held);
  }

  parse(text: string): Steps<readonly ParsedStatement[]> {
    return parsedText(this.#ctx, text);
  }

  execute(statement: NestedStatement<Plan>): Steps<NestedRows> {
    const running = this.#running[this.#running.length - 1];
    const seesWrites = running?.reads === undefined || statement.parsed.statement.kind !== 'query';
    const caller = {
      evalContext: this.evalContext,
      isVolatile: running?.isVolatile ?? true,
      reads: running?.reads,
      inserts: this.inserts,
      mayBuffer: this.#subtransactionCount === 0,
      flushOuter: seesWrites && this.#hasBufferedRows ? this.#flushOuter : undefined,
    };
    const tree = plannedOf(statement.parsed.statement);
    if (tree === undefined) return this.#executeUtility(statement, caller);
    return statement.isStandalone === true
      ? this.#executeStandalone(statement, tree, caller)
      : runPlanned(this.#ctx, statement, caller);
  }

  readonly #flushOuter = (): Steps<void> => this.#flushBufferedRows();

  *#executeStandalone(
    statement: NestedStatement<Plan>,
    tree: PlannedStatement,
    caller: Caller,
  ): Steps<NestedRows> {
    const ready = yield* withSharedPlan(this.#statements, statement, tree);
    return yield* runPlanned(this.#ctx, ready, caller);
  }

  *#executeUtility(statement: NestedStatement<Plan>, caller: Caller): Steps<NestedRows> {
    try {
      return yield* runUtility(this.#ctx, this.#statements, statement, caller);
    } finally {
      // The statement may have changed the schema, so cached catalog lookups are discarded. A cursor can do that
      // only through a routine's statement, which also ends here.
      if (!CURSOR_STATEMENTS.has(statement.parsed.statement.kind)) {
        this.#evalContext = undefined;
        this.#ctx.triggers.noteSchemaChange();
      }
    }
  }

  writeBuffered(): void {
    if (this.#hasBufferedRows) waitFor(this.#flushBufferedRows());
    if (!this.inserts.isEmpty) waitFor(this.inserts.write());
  }

  subtransaction(): Subtransaction {
    this.writeBuffered();
    this.#subtransactionCount++;
    const block = this.#block;
    const { settings } = this.#ctx;
    block.savepoint(SAVEPOINT, settings);
    return {
      release: () => {
        this.#subtransactionCount--;
        block.release(SAVEPOINT, settings);
      },
      rollback: () => {
        this.#subtransactionCount--;
        const { hasChanged } = block.catalog;
        block.rollbackTo(SAVEPOINT, settings);
        block.release(SAVEPOINT, settings);
        if (!hasChanged) return;
        settings.renewUser();
        this.#evalContext = undefined;
      },
    };
  }

  *endTransaction(how: 'commit' | 'rollback', andChain: boolean): Steps<void> {
    const ctx = this.#ctx;
    yield* this.inserts.write();
    for (const { activation } of this.#running) {
      for (const open of activation.open) if (open.hold !== undefined) yield* open.hold();
    }
    const modes = andChain ? chainedModesOf(ctx) : undefined;
    // Moves wait for the routine's last commit, so that they do not use up the timeouts of its remaining work.
    const { afterCommit } = this.#block;
    this.#block.afterCommit = undefined;
    yield* wait(confirmSkippedWaits(ctx));
    yield* how === 'commit' ? commitBlock(ctx) : rollBackAndWait(ctx);
    const block = ctx.beginBlock(false, { isReadOnly: modes?.readOnly });
    block.afterCommit = afterCommit;
    if (modes !== undefined) applyModes(ctx, block, modes);
    this.#evalContext = undefined;
  }

  catchable(error: unknown): SqlError | undefined {
    if (this.#ctx.signal.aborted) return undefined;
    if (error instanceof SqlError) return error;
    const isOfLock = error instanceof KvError && error.code.startsWith('lock_');
    const failure = isOfLock ? fromKv(error) : undefined;
    return failure instanceof SqlError ? failure : undefined;
  }

  notice(notice: Notice): void {
    const { sink } = this.#ctx;
    const confirming = confirmSkippedWaits(this.#ctx);
    if (confirming !== undefined) waitFor(wait(confirming));
    if (sink !== undefined && this.event?.isRepeated !== true) this.#ctx.notice(sink, notice);
  }

  waitForClient(): void {
    this.#ctx.throwIfAborted();
    const reading = this.#ctx.whenNoticesRead();
    if (reading !== undefined) waitFor(wait(reading));
  }

  cursorName(): string {
    return this.#ctx.portals.generateName();
  }

  tryFetch(cursor: string): Outcome | undefined {
    return this.inserts.isEmpty && !this.#hasBufferedRows ? tryFetch(this.#ctx, cursor) : undefined;
  }

  holdCursor(name: string): Steps<void> {
    return this.#ctx.portals.hold(name);
  }

  closeCursor(name: string): void {
    this.#ctx.portals.close(name);
  }

  newMemoryCharge(): MemoryCharge {
    const { settings, keptMemory } = this.#ctx;
    const { workMemBytes } = settings.config;
    const memory = keptMemory.forStatement();
    return MemoryBudget.forUnspillable('function', { workMemBytes, memory });
  }

  callStack(): string {
    return this.#running
      .map(({ activation }) => activation.place)
      .reverse()
      .join('\n');
  }
}
