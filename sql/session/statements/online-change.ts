/**
 * Runs a schema change of any size outside a transaction block. A change with few rows is one transaction. Any other
 * runs its statement twice, and each run only records the work on rows:
 *
 * 1. The first run releases its locks, and fills invisible indexes while writers go on (copy-job.ts). It is then rolled
 *    back. Until then, its transaction shows the new objects, such as a sequence, to the expressions that it evaluates.
 * 2. The second run keeps its locks, copies the last changes, and commits descriptors that name those indexes.
 *
 * The second run is repeated after an abort. It checks names and privileges again, like any statement. If the tables
 * have changed so that the copies do not fit, the change starts over.
 *
 * If the same statement has left a checkpoint on a failed gateway, the first run continues from it (load-takeover.ts).
 */
import { must } from '../../../base/assert.ts';
import { KvError, ignoreKvError } from '../../../base/kv/kv-errors.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import { NEWEST_SLOT_KEY } from '../../catalog/replication/slot-rows.ts';
import { SlotStore } from '../../catalog/replication/slot-store.ts';
import { loadKey } from '../../catalog/store/catalog-keys.ts';
import { readAnywhere } from '../../catalog/store/catalog-reads.ts';
import { RepeatedIds } from '../../ddl/repeated-ids.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import type { Notice } from '../../errors/notice.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { NeedsOneTransaction, type CopyPorts } from '../../exec/online/copy-ports.ts';
import { backOff, isTransient, retrying } from '../../exec/online/retrying.ts';
import { RowWork, SmallRewrite, TooManyRows, type Trainings } from '../../exec/online/row-work.ts';
import { CopyJob, type CopyRun } from '../../objects/table/online/copy-job.ts';
import { CopyPlan } from '../../objects/table/online/copy-plan.ts';
import { CopyOutdated, CopySteps } from '../../objects/table/online/copy-steps.ts';
import { moveManualSplits } from '../../objects/table/online/manual-splits.ts';
import type { SessionContext } from '../state/session-context.ts';
import { copyInputsOf, copyPortsOf } from './copy-session.ts';
import type { DdlEvents } from './ddl-events.ts';
import type { EditorHooks } from './session-editor.ts';
import { commitBlock, rollBackAndWait } from './transaction-statements.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';
import { threshold } from '../../../base/thresholds.ts';

/** After this many copies have become outdated, the change runs as one transaction, which locks out other changes. */
const COPIES_MAX = threshold('online-change.COPIES_MAX', 3, 1);
/** The most runs of the statement that may fail for one copy. */
const RUNS_MAX = 40;
/** Without `lock_timeout`, the wait for writers is tried this many times before a finished copy is given up. */
const LOCK_WAITS_MAX = 5;

/** One run of a statement in the session's transaction. The notices have not been sent. */
export interface Applied {
  readonly editor: SchemaEditor;
  readonly notices: readonly Notice[];
}

/** Called whenever the statement starts or restarts. */
export type RunHooks = () => Omit<EditorHooks, 'note'>;

interface OnlineStatement {
  readonly tag: string;
  readonly text: string;
  /** True if a rewrite changes no visible value, so that replication slots do not need its rows. */
  readonly keepsValues?: boolean;
  readonly events: DdlEvents | undefined;
  run(hooks: RunHooks): Steps<Applied>;
}

interface Statement extends OnlineStatement {
  /** Runs the statement with its work on rows. */
  inTransaction(rowsOf?: EditorHooks['rowsOf']): Steps<Applied>;
}

/** Applies the statement. If it ran online, it has been committed, and the session has no transaction. */
export function* applyAtAnySize(ctx: SessionContext, statement: Statement): Steps<Applied> {
  let small: SmallRewrite | undefined;
  const mayRunAgain = (): boolean => statement.events?.mayRunAgain !== false;
  try {
    return yield* statement.inTransaction(
      (ports) => (small = new SmallRewrite(ports, mayRunAgain)),
    );
  } catch (error) {
    if (isTooLarge(error) && small?.hasRows === true && mayRunAgain())
      return yield* copyOrRunWhole(ctx, statement, true);
    if (!(error instanceof TooManyRows)) throw error;
  }
  try {
    return yield* copyOrRunWhole(ctx, statement, false);
  } catch (error) {
    if (!(error instanceof SlotsNeedRows)) throw error;
  }
  try {
    yield* renewBlock(ctx);
    return yield* statement.inTransaction();
  } catch (error) {
    if (!isTooLarge(error)) throw error;
  }
  return yield* copyOrRunWhole(ctx, statement, true);
}

/** Replication slots get the rows of a rewrite only if it is one transaction. */
class SlotsNeedRows extends Error {
  override readonly name = 'SlotsNeedRows';
}

function isTooLarge(error: unknown): boolean {
  return error instanceof KvError && error.code === 'too_large';
}

/** `mayBypassSlots` is true once the statement is known not to fit into one transaction. */
function* copyOrRunWhole(
  ctx: SessionContext,
  statement: Statement,
  mayBypassSlots: boolean,
): Steps<Applied> {
  const applied = yield* tryOnline(ctx, statement, mayBypassSlots);
  if (applied !== undefined) return applied;
  reached('online: the statement fell back to one transaction');
  yield* renewBlock(ctx);
  return yield* statement.inTransaction();
}

/** Applies and commits the statement online. Returns undefined if it cannot run that way. */
export function* tryOnline(
  ctx: SessionContext,
  statement: OnlineStatement,
  mayBypassSlots: boolean,
): Steps<Applied | undefined> {
  for (let copies = 0; copies < COPIES_MAX.value; copies++) {
    try {
      return yield* new OnlineChange(ctx, statement, mayBypassSlots).run(copies === 0);
    } catch (error) {
      if (error instanceof NeedsOneTransaction) break;
      if (!(error instanceof CopyOutdated)) throw error;
      reached('online: the copy started over');
    }
  }
  return undefined;
}

/** Rolls back and begins another transaction. `now()` and the transaction's timeout stay the same. */
function* renewBlock(ctx: SessionContext): Steps<void> {
  const old = ctx.block;
  ctx.beginBlock(false, old && { insteadOf: old });
  if (old === undefined) return;
  old.rollback();
  old.releaseMemory();
  ctx.settings.rollbackTo(old.settingsAtBegin);
  yield* old.whenUnlocked();
}

/** One attempt at an online change, with one set of copies. */
class OnlineChange {
  readonly #ctx: SessionContext;
  readonly #statement: OnlineStatement;
  readonly #mayBypassSlots: boolean;
  readonly #ids = new RepeatedIds();
  readonly #trainings: Trainings = new Map();
  #job: CopyJob | undefined;
  /** The ports of each run so far. */
  readonly #runs: CopyPorts[] = [];
  #isResumed = false;
  #lockWaits = 0;
  /** Set while it is unknown whether the change has committed. */
  #ambiguity: KvError | undefined;

  constructor(ctx: SessionContext, statement: OnlineStatement, mayBypassSlots: boolean) {
    this.#mayBypassSlots = mayBypassSlots;
    this.#ctx = ctx;
    this.#statement = statement;
  }

  *run(mayResume: boolean): Steps<Applied> {
    const ctx = this.#ctx;
    const { kv, env, objectIds } = ctx.shared;
    const dependsOnSession = (): boolean => this.#runs.some((each) => each.dependsOnSession());
    const ports = { kv, scheduler: env.scheduler, signal: ctx.signal, dependsOnSession };
    yield* renewBlock(ctx);
    const id = yield* retrying(ports, () => wait(objectIds.forSession(ctx.signal).next()));
    const steps = new CopySteps(ports, loadKey(id), [
      this.#statement.text,
      this.#mayBypassSlots,
      copyInputsOf(ctx),
    ]);
    try {
      if (mayResume) yield* steps.takeOver(this.#ids);
      this.#isResumed = steps.checkpoint !== undefined;
      for (let failures = 0; ;) {
        yield* renewBlock(ctx);
        try {
          const applied = yield* this.#runOnce(steps);
          if (applied !== undefined) return applied;
        } catch (error) {
          if (this.#ambiguity !== undefined) throw this.#ambiguity;
          if (!this.#mayRunAgain(error) || ++failures >= RUNS_MAX) throw error;
          if (this.#job?.isConsistent === false) throw new CopyOutdated();
          yield* renewBlock(ctx);
          yield* backOff(ports, failures);
        }
      }
    } finally {
      ctx.reportProgress(undefined);
      // Writers need not wait for the cleanup.
      yield* rollBackAndWait(ctx);
      yield* steps.end();
    }
  }

  #mayRunAgain(error: unknown): boolean {
    if (this.#statement.events?.mayRunAgain === false) return false;
    if (error instanceof SqlError) return error.retry !== 'never';
    // The session keeps its advisory locks, so another run could close the same cycle.
    if (error instanceof KvError && error.code === 'deadlock') return !this.#ctx.advisory.isInUse;
    if (!(error instanceof KvError) || error.code !== 'lock_timeout') return isTransient(error);
    const hasTimeout = this.#ctx.settings.config.lockTimeoutMs !== 0;
    return this.#job !== undefined && !hasTimeout && ++this.#lockWaits < LOCK_WAITS_MAX;
  }

  /** Returns undefined after the run that has made the copies. */
  *#runOnce(steps: CopySteps): Steps<Applied | undefined> {
    let work: RowWork | undefined;
    const applied = yield* this.#statement.run(() => {
      this.#ids.rewind();
      return {
        buildLater: undefined,
        repeatedIds: this.#ids,
        rowsOf: (ports) => (work = new RowWork(ports, this.#trainings)),
      };
    });
    const { editor } = applied;
    const { events } = this.#statement;
    if ([...must(work).tables.keys()].some((id) => events?.hasChanged(id)))
      throw new NeedsOneTransaction();
    const run = {
      editor,
      plan: yield* CopyPlan.of(editor, must(work)),
      ports: copyPortsOf(this.#ctx, this.#ids),
    };
    this.#runs.push(run.ports);
    if (this.#job === undefined) {
      yield* this.#checkSlots(run);
      yield* this.#copy(run, steps);
      return undefined;
    }
    if (run.plan.signature !== this.#job.signature) throw new CopyOutdated();
    yield* this.#job.finish(run);
    // A slot may have been created during the copy.
    yield* this.#checkSlots(run);
    if (events !== undefined) yield* events.end();
    yield* this.#commit(this.#job, editor);
    reached('online: the copy was published');
    if (this.#isResumed)
      editor.ports.notice(SQLSTATE.SUCCESSFUL_COMPLETION, 'resumed an interrupted schema change');
    const { kv, signal } = run.ports;
    // The change has committed, and the rest only affects placement.
    const moving = moveManualSplits(kv, signal, run.plan.rewrittenInPlace(this.#job.firstIds));
    yield* wait(moving.catch(ignoreKvError));
    return applied;
  }

  *#checkSlots({ editor, plan, ports }: CopyRun): Steps<void> {
    if (!plan.rewritesTables || this.#statement.keepsValues === true) return;
    // The list below has the slots up to the snapshot, and a later one aborts the commit.
    yield* wait(editor.ports.txn.get(NEWEST_SLOT_KEY, undefined));
    const slots = yield* wait(new SlotStore(ports.kv, ports.signal).definitions());
    if (slots.every(({ database }) => database !== editor.catalog.database)) return;
    if (!this.#mayBypassSlots) throw new SlotsNeedRows();
    editor.ports.warn(
      SQLSTATE.WARNING,
      'the rewritten rows are not sent to replication slots, because they exceed txn_max_bytes',
      'Make the same change at each subscriber.',
    );
  }

  *#copy(run: CopyRun, steps: CopySteps): Steps<void> {
    const ctx = this.#ctx;
    const { txn, catalog } = run.editor.ports;
    const command = this.#statement.tag;
    // An index build shows the table that it names, which is the first one that it changes.
    const named = command === 'CREATE INDEX' ? catalog.mark().changes[0]?.id : undefined;
    const job = new CopyJob(steps, run.plan, (progress) =>
      ctx.reportProgress({ ...progress, command, tableId: named ?? progress.tableId }),
    );
    this.#job = job;
    yield* job.begin(run, this.#ids);
    if (this.#isResumed) reached('online: the copy was resumed');
    txn.rollbackTo({ ...txn.mark(), lockCount: 0, parentCount: 0 });
    yield* job.copy(run);
    job.report({ phase: 'publishing' });
  }

  *#commit({ steps }: CopyJob, { catalog, ports }: SchemaEditor): Steps<void> {
    try {
      return yield* commitBlock(this.#ctx);
    } catch (error) {
      if (!(error instanceof KvError) || !error.ambiguous) throw error;
      this.#ambiguity = error;
    }
    if (!(yield* steps.step(steps.checkpoint)).isPublished) {
      this.#ambiguity = undefined;
      throw new KvError('conflict', 'the commit of the schema change did not take effect');
    }
    this.#ctx.effects.noteLasting('it committed');
    catalog.onCommitted();
    // An ambiguous commit sends no cache invalidations. Writing the same fences again does.
    const { changes, dropped } = catalog.mark();
    yield* steps.inTransaction(function* (txn): Steps<void> {
      for (const id of new Set([...changes.map((each) => each.id), ...dropped])) {
        const found = (yield* readAnywhere(txn, id))?.descriptor;
        const [tableId, version] = found ? [storageIdOf(found), found.version] : [id, 0];
        const fence = { tableId, version, keepsReads: version > 0, skipsLock: true };
        yield* wait(txn.bumpFence(fence, ports.lock));
      }
    });
  }
}
