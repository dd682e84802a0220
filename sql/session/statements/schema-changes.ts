/** Runs a catalog change in a session: sets up its transaction, and restarts it when the snapshot moves. */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Descriptor } from '../../catalog/descriptors.ts';
import { migrateCatalog } from '../../migrations/catalog-migration.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import type { NamedBuild } from '../../ddl/schema-ports.ts';
import type { Notice } from '../../errors/notice.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { propagateToChildren } from '../../objects/table/partitions/inheritance-propagation.ts';
import { noParameter } from '../../parser/parse.ts';
import { sequenceNames } from '../catalog/sequence-names.ts';
import type { Job, RunMode } from '../run/job.ts';
import { restarting } from '../run/statement-restart.ts';
import type { SessionContext } from '../state/session-context.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import { requireNoTransactionBlock } from './block-checks.ts';
import type { DdlEvents } from './ddl-events.ts';
import { completeIndex } from './index-completion.ts';
import { applyAtAnySize, type Applied, type RunHooks } from './online-change.ts';
import { makeEditor, type EditorHooks } from './session-editor.ts';
import { updateWriteRefusals } from '../../objects/publication/write-refusals.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { commitBlock, rollBackAndWait } from './transaction-statements.ts';
import { mayBeNewerThanSnapshot } from '../run/newer-snapshot.ts';
import { scheduleMove } from './move-completion.ts';
import { requireChangesSendable } from './unsent-changes.ts';

interface SchemaChange {
  readonly tag: string;
  /** Changes the catalog. It is called again if the statement restarts. */
  readonly apply: (editor: SchemaEditor) => Steps<void>;
  readonly isConcurrent?: boolean;
  /** True if the statement may have parameters, because none of its expressions is stored. */
  readonly allowsParameters?: boolean;
  /** True if it changes no user data, so that a read-only transaction may run it. A historical one still may not. */
  readonly isAllowedReadOnly?: boolean;
  /**
   * True if the statement is a whole transaction, which may be committed before it returns. It then runs online if it
   * has many rows to write.
   */
  readonly mayRunOnline?: boolean;
  readonly events?: DdlEvents | undefined;
  /** True if the statement has more work to do, after which the caller calls `events.end`. */
  readonly endsLater?: boolean;
}

/** Returns the command tag. */
export function* runSchemaChange(
  ctx: SessionContext,
  job: Job,
  mode: RunMode,
  {
    tag,
    apply,
    isConcurrent = false,
    allowsParameters = false,
    isAllowedReadOnly = false,
    mayRunOnline = false,
    events,
    endsLater = false,
  }: SchemaChange,
): Steps<string> {
  if (job.parsed.parameterCount > 0 && !allowsParameters) throw noParameter(job.text, job.parsed);
  if (ctx.routines.event?.rewrite !== undefined) {
    const hint = 'Use the event ddl_command_start or ddl_command_end instead.';
    throw notSupported(`${tag} is not supported in a table_rewrite event trigger`, hint);
  }
  const isAlone = ctx.block === undefined && mode.isAlone;
  if (isConcurrent) requireNoTransactionBlock(ctx, `${tag} CONCURRENTLY`);
  const block = ctx.ensureBlock();
  if (block.isReadOnly && (!isAllowedReadOnly || block.asOf !== undefined)) {
    throw new SqlError(
      SQLSTATE.READ_ONLY_SQL_TRANSACTION,
      `cannot execute ${tag} in a read-only transaction`,
    );
  }
  const latest: ChangeRun['latest'] = { notices: [] };
  const run = (hooks: RunHooks): Steps<Applied> =>
    applyChange(ctx, job, { apply, events, latest }, () => ({ fillsLater: endsLater, ...hooks() }));
  const builds: NamedBuild[] = [];
  const inTransaction = (rowsOf?: EditorHooks['rowsOf']): Steps<Applied> =>
    run(() => {
      builds.length = 0;
      // A later build would be published without the triggers' writes. An online copy commits together with them.
      const mayBuildLater = isAlone && events?.journal === undefined;
      return { rowsOf, buildLater: mayBuildLater ? (build) => builds.push(build) : undefined };
    });
  let applied: Applied;
  try {
    applied = yield* mayRunOnline
      ? applyAtAnySize(ctx, { tag, text: job.text, events, run, inTransaction })
      : inTransaction();
  } catch (error) {
    // The notices can explain the error. After a conflict, the retry raises them again.
    if (error instanceof SqlError && !error.sqlState.startsWith('40'))
      for (const notice of latest.notices) ctx.notice(mode.sink, notice);
    throw error;
  }
  for (const notice of applied.notices) ctx.notice(mode.sink, notice);
  if (ctx.block?.catalog.uncommittedRoles !== undefined) ctx.settings.renewUser();
  if (events !== undefined && !endsLater) yield* events.end();
  for (const build of builds) yield* completeIndex(ctx, build);
  return tag;
}

/** One run of a schema change, which may consist of several attempts. */
interface ChangeRun extends Pick<SchemaChange, 'apply' | 'events'> {
  readonly ctx: SessionContext;
  readonly block: TransactionBlock;
  readonly job: Job;
  readonly hooks: RunHooks;
  /** The notices of the latest attempt, even if it has failed. */
  readonly latest: { notices: readonly Notice[] };
  mayAdvance: boolean;
}

/** Makes the change in the session's transaction, and restarts it when the snapshot moves. */
function* applyChange(
  ctx: SessionContext,
  job: Job,
  { apply, events, latest }: Pick<ChangeRun, 'apply' | 'events' | 'latest'>,
  hooks: RunHooks,
): Steps<Applied> {
  const block = ctx.ensureBlock();
  const mayAdvance = block.txn.snapshotTs !== undefined;
  const run: ChangeRun = { ctx, block, job, apply, events, hooks, latest, mayAdvance };
  const applied = yield* restarting(ctx, () => attempt(run));
  if (applied !== undefined) return applied;
  yield* must(events).start();
  return must(yield* restarting(ctx, () => attempt(run)));
}

/** Returns undefined if event triggers must fire first. */
function* attempt(run: ChangeRun): Steps<Applied | undefined> {
  const { ctx, block, job, events, hooks } = run;
  if (events !== undefined && !(yield* events.begin())) return undefined;
  // Buffer notices until the statement ends, so that a restart does not send them twice.
  const notices: Notice[] = [];
  run.latest.notices = notices;
  ctx.sequences.begin(sequenceNames(ctx));
  const replaced = new Map<number, Descriptor | undefined>();
  const editor = makeEditor(ctx, block, job, {
    replaced,
    journal: events?.journal,
    moveLater: (table) => scheduleMove(ctx, table),
    note: (notice) => notices.push(notice),
    ...hooks(),
  });
  const isFirstChange = !block.catalog.hasChanged;
  if (!block.isReadOnly) yield* migrateCatalog(editor);
  yield* ctx.routines.around([], applyOrRestart(run, editor));
  yield* propagateToChildren(editor);
  yield* updateWriteRefusals(editor);
  // New refusals of a partitioned table are a new definition, which its partitions record.
  yield* propagateToChildren(editor);
  yield* requireChangesSendable(ctx, replaced);
  block.hasSkippedAdvance ||= editor.hasNewObject && !isFirstChange;
  return { editor, notices };
}

/** A name that does not resolve may be newer than the snapshot, so the statement restarts once at a new one. */
function* applyOrRestart(run: ChangeRun, editor: SchemaEditor): Steps<void> {
  const { ctx, apply, events } = run;
  try {
    yield* events?.apply(editor, () => apply(editor)) ?? apply(editor);
  } catch (error) {
    if (!run.mayAdvance || !mayBeNewerThanSnapshot(ctx, error)) throw error;
    run.mayAdvance = false;
    throw new KvError('snapshot_moved', 'another transaction changed the schema');
  }
}

/** How often `runInOwnTransaction` tries a change. Failing it wastes the statement's work outside the catalog. */
const TRIES_MAX = 20;

/** Runs and commits a change in a new transaction, and repeats it after a conflict. No transaction may be open. */
export function* runInOwnTransaction(
  ctx: SessionContext,
  job: Job,
  mode: RunMode,
  change: SchemaChange,
): Steps<void> {
  for (let tries = 1; ; tries++) {
    ctx.beginBlock(false, { txnMaxBytes: Infinity });
    try {
      yield* runSchemaChange(ctx, job, mode, change);
      return yield* commitBlock(ctx);
    } catch (error) {
      yield* rollBackAndWait(ctx);
      const isKnown = error instanceof KvError || error instanceof SqlError;
      if (!isKnown || error.retry === 'never' || tries >= TRIES_MAX) throw error;
    }
  }
}
