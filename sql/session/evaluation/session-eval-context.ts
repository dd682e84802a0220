/**
 * What SQL functions can ask of the session: clocks, names, settings and sequences. A context is created or reset at
 * the start of each statement. Anything expensive is looked up on first use.
 */
import { confirmSkippedWaits } from '../conflicts/skipped-waits.ts';
import { untilAborted } from '../../../base/cancellation.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { CatalogObjectNames } from '../../pg-catalog/lookups/object-names.ts';
import {
  EvaluationWait,
  evaluationRecord,
  once,
  pinnedResult,
} from '../../exec/evaluation-wait.ts';
import type {
  AdvisoryHooks,
  CtidHooks,
  NotificationHooks,
  SequenceHooks,
  DdlEventData,
  VersionHooks,
} from '../../functions/session-hooks.ts';
import type {
  BackendSignal,
  EvalContext,
  NamedTable,
  Offloader,
  QueryingWork,
} from '../../functions/eval-context.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import type {
  DateOrder,
  DateStyle,
  FormatContext,
  IntervalStyle,
} from '../../types/format-context.ts';
import type { TimeZone } from '../../types/zones/time-zone.ts';
import { largeObjectHooks } from '../large-objects/large-object-calls.ts';
import { signalBackend } from './backend-signals.ts';
import { LruCache } from '../../../base/lru-cache.ts';
import type { Addresses } from '../../functions/system/socket-address.ts';
import type { SessionContext } from '../state/session-context.ts';
import { LockView } from '../../activity/lock-view.ts';
import { allNodes } from '../../activity/peer-sessions.ts';
import type { SessionEnv } from '../../exec/session-env.ts';
import { microsAtOrAfter, microsOf, timestampOfMicros } from '../../exec/session-env.ts';
import { changeSetting } from '../statements/setting-statements.ts';
import { newestSystemCatalog, systemCatalog } from '../catalog/system-rows.ts';
import { isCurrentDatabase, withCatalog } from '../catalog/table-lookup.ts';
import type { SqlError } from '../../errors/sql-error.ts';
import { violationOf } from '../../functions/soft-errors.ts';
import { routinesCalled } from '../../catalog/routines/called-routines.ts';
import { permissionDenied } from '../../catalog/roles/denials.ts';
import { checkerOf } from '../../compile/row-expressions.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { isTemporaryId } from '../../catalog/temporary/temporary-ids.ts';
import { bytesIn } from '../../catalog/temporary/temporary-rows.ts';
import { tableIdOf } from '../../../base/kv/keyspace.ts';
import type { KvReads, KvTxn } from '../../../base/kv/kv-txn.ts';
import { publishedTimestamp } from '../../../base/kv/run-transaction.ts';
import type { RolePrivileges } from '../../catalog/roles/role-privileges.ts';
import { privilegesOfRole } from '../../catalog/roles/role-privileges.ts';
import type { RoutineCall } from '../../algebra/routine-call.ts';
import { requireExecutePrivilege } from '../statements/privilege-checks.ts';
import { liveBytesOf } from '../../statistics/span-sizes.ts';
import { CallResults } from './call-results.ts';
import { databaseWithOid } from '../../catalog/roles/databases.ts';
import { exportSnapshot } from '../transaction/exported-snapshots.ts';
import { hidePasswords } from '../../../base/hide-passwords.ts';
import type { Moment } from '../state/message-time.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';
import { rowMaker } from '../../catalog/system/system-row.ts';
import { serverSetColumns } from '../../functions/system/server-sets.ts';
import { columnOfText } from '../../types/column-text.ts';
import { must } from '../../../base/assert.ts';
import { listArray } from '../../types/arrays/array.ts';
import type { ReplayRule } from '../../functions/replay-rules.ts';
import { afterCall, beforeCall } from '../conflicts/rule-enforcement.ts';
import { versionHooks } from '../versions/version-hooks.ts';
import type { Collation } from '../../types/text/collation.ts';
import { defaultCollationIn } from '../../catalog/roles/database-locale.ts';
import { sessionWait } from '../../../base/waits.ts';
import { cancellationOf } from '../../../base/cancellation.ts';
import { protectBeforeEffect } from '../conflicts/only-run.ts';
import { abandonTask } from '../../exec/speculation.ts';
import { restrictedContext } from '../../programs/no-session.ts';
import { threshold } from '../../../base/thresholds.ts';
import { databaseFormatOf } from '../settings/database-format.ts';

const COMPUTED_MAX = threshold('session-eval-context.COMPUTED_MAX', 1000, 1);
/** The longest delay that a timer accepts. Longer sleeps are cut to this, which is about 25 days. */
const SLEEP_MAX_MS = 2 ** 31 - 1;

export class SessionEvalContext implements EvalContext {
  readonly timeZone: TimeZone;
  readonly dateStyle: DateStyle;
  readonly dateOrder: DateOrder;
  readonly intervalStyle: IntervalStyle;
  readonly extraFloatDigits: number;
  readonly byteaOutput: 'hex' | 'escape';
  readonly offloader: Offloader | undefined;
  /** The view of the data that the statement reads, if it is not the transaction's current state. */
  reads: KvReads | undefined;
  /** The transactions of the statement's AS OF SYSTEM TIME clauses. */
  past: readonly { readonly reads: Pick<KvTxn, 'snapshotTs'> }[] | undefined;
  /** True if the statement changes neither data nor settings, so that stable functions keep their results. */
  reusesCalls = false;
  readonly #ctx: SessionContext;
  readonly #env: SessionEnv;
  /** The role that began the statement, or undefined for a superuser. A referential action does not change it. */
  #userOid: number | undefined;
  #statement!: Moment;
  /** The statement's transaction block, or else the start of its transaction, if a message has fixed it. */
  #transaction: TransactionBlock | Moment | undefined;
  /** True if the snapshot is older than the statement, whose first use of `now()` then gets the snapshot's time. */
  #followsSnapshot = false;
  /** The value of `now()`, once the statement has used it. */
  #nowMicros: bigint | undefined;
  #hasSlept = false;
  /** Whether each schema that this statement has asked about exists. */
  #schemas: Map<string, boolean> | undefined;
  /** Sizes of spans in bytes, by start key. */
  #sizes: Map<Key, number> | undefined;
  /** Cached results of the set-returning system functions, by function name and arguments. */
  #serverRows: LruCache<string, readonly ArrayValue[]> | undefined;
  /** Cached results of `inSteps`. `COMPUTED_MAX` is meant to be large enough for all calls in one expression. */
  #computed: LruCache<string, string> | undefined;
  #callResults: CallResults | undefined;
  /** The last result of `forSpeculation`, and what it was made from. */
  #speculative: { config: object; nowMicros: bigint | undefined; context: EvalContext } | undefined;
  #locks: LockView | undefined;
  #versions: VersionHooks | undefined;
  #objectNames: CatalogObjectNames | undefined;

  constructor(ctx: SessionContext) {
    const format: FormatContext = ctx.settings.parsed.format;
    this.timeZone = format.timeZone;
    this.dateStyle = format.dateStyle;
    this.dateOrder = format.dateOrder;
    this.intervalStyle = format.intervalStyle;
    this.extraFloatDigits = format.extraFloatDigits;
    this.byteaOutput = format.byteaOutput;
    this.offloader = ctx.offloader;
    this.#ctx = ctx;
    this.#env = ctx.shared.env;
    this.beginStatement();
  }

  get versionText(): string {
    return `PostgreSQL ${this.#ctx.settings.show('server_version')} on node, strictly serializable, 64-bit`;
  }

  /** Resets the per-statement state, so that the context can be reused for the next statement. */
  beginStatement(): void {
    const { block, time, settings } = this.#ctx;
    const { user } = settings.config;
    this.#userOid = user.isSuperuser ? undefined : user.oid;
    this.#statement = time.statement;
    this.#transaction = block ?? time.fixedTransaction;
    this.#followsSnapshot = block?.txn.snapshotTs !== undefined;
    this.#nowMicros = undefined;
    this.#hasSlept = false;
    this.#schemas = undefined;
    this.#sizes = undefined;
    this.#serverRows = undefined;
    this.#objectNames = undefined;
    this.#locks = undefined;
    this.#computed = undefined;
    this.#callResults = undefined;
    this.#speculative = undefined;
  }

  get defaultCollation(): Collation | undefined {
    return defaultCollationIn(this.#ctx.roles);
  }

  get statementMicros(): bigint {
    const now = this.#fixNow();
    const arrival = microsOf(this.#statement.ms);
    this.#ctx.recorder.noteOrdered(true);
    // `now()` can be the time of a snapshot that has moved since the message arrived.
    return arrival > now ? arrival : now;
  }

  get serverStartMicros(): bigint {
    this.#noteSessionRead();
    return microsOf(this.#ctx.shared.startedMs);
  }

  get transactionMicros(): bigint {
    return this.#fixNow();
  }

  noteTimeLiteral(): void {
    const { time, statement } = this.#ctx;
    time.literalCount++;
    if (statement !== undefined) statement.hasTimeLiteral = true;
  }

  /** Returns `now()`. Every clock reading fixes it, because it must not be later than any of them (TXN-27). */
  #fixNow(): bigint {
    const transaction = (this.#transaction ??= this.#ctx.time.transaction);
    if ('ms' in transaction) return (this.#nowMicros = microsOf(transaction.ms));
    this.#ctx.recorder.noteOrdered();
    const snapshot = this.#followsSnapshot ? transaction.txn : undefined;
    return (this.#nowMicros = transaction.drawOrder.now(snapshot, this.#ctx.time));
  }

  followerReadMicros(): bigint {
    return this.#ctx.followerReadMicros();
  }

  clusterMicros(): bigint {
    const { shared, signal } = this.#ctx;
    const publish = () =>
      publishedTimestamp(shared.kv, signal, (ts) => timestampOfMicros(microsAtOrAfter(ts)));
    return microsAtOrAfter(once('quorate_timestamp', () => wait(publish())));
  }

  clockMicros(): bigint {
    const { block, recorder, time } = this.#ctx;
    this.#fixNow();
    const { ms, ts } = recorder.drawOrdered('clock', () => time.read());
    this.#noteDrawn();
    block?.drawOrder.noteClock(ts);
    return microsOf(ms);
  }

  ascendingNanos(step: bigint): bigint {
    const nanos = this.clockMicros() * 1000n;
    return this.#ctx.recorder.drawOrdered('ascending clock', () =>
      this.#ctx.random.ascending(nanos, step, this.#env.clock.dateOffsetMs?.() ?? 0),
    );
  }

  randomBits(): bigint {
    return this.#ctx.random.nextBits() ?? Buffer.from(this.randomBytes(8)).readBigUInt64BE();
  }

  random(): number {
    return this.#ctx.random.next() ?? this.#draw('random', () => this.#env.random.next());
  }

  /** Draws a value that is discarded if the expression is evaluated again. */
  #draw<T>(source: string, fresh: () => T, bytes?: number): T {
    const value = this.#ctx.recorder.draw(source, fresh, bytes);
    this.#noteDrawn();
    return value;
  }

  #noteDrawn(): void {
    const record = evaluationRecord();
    if (record !== undefined && this.#ctx.recorder.drawCount > 0) record.hasDrawn = true;
  }

  beforeCall(name: string, rule: ReplayRule): void {
    protectBeforeEffect(this.#ctx, rule);
    beforeCall(this.#ctx, name, rule);
  }

  afterCall(rule: ReplayRule): void {
    afterCall(this.#ctx, rule);
  }

  seedRandom(seed: number): void {
    this.#ctx.random.seed(seed);
  }

  randomBytes(count: number): Uint8Array {
    return this.#draw(`${count} bytes`, () => this.#env.random.bytes(count), count);
  }

  sameRandomBytes(count: number): Uint8Array {
    const record = evaluationRecord();
    const before = record?.replay('random') as bigint | undefined;
    if (before !== undefined) {
      return Buffer.from(before.toString(16).padStart(count * 2, '0'), 'hex');
    }
    const bytes = this.randomBytes(count);
    record?.add('random', BigInt(`0x${Buffer.from(bytes).toString('hex')}`));
    return bytes;
  }

  get currentUser(): string {
    return this.#ctx.settings.config.user.name;
  }

  get userPrivileges(): RolePrivileges | undefined {
    return this.#userOid === undefined
      ? undefined
      : privilegesOfRole(this.#ctx.roles, this.#userOid);
  }

  get sessionUser(): string {
    return this.#ctx.settings.config.sessionUser.name;
  }

  get systemUser(): string | null {
    this.#noteSessionRead();
    return this.#ctx.options.systemUser ?? null;
  }

  get database(): string {
    return this.#ctx.options.database;
  }

  get listedDatabase(): string {
    const { roles, shared } = this.#ctx;
    return databaseWithOid(roles, shared.catalogCache.database)?.name ?? this.database;
  }

  get currentSchemas(): readonly string[] {
    return this.#ctx.settings.config.namedPath.filter((name) => {
      const exists = this.#schemas?.get(name);
      if (exists === undefined) throw new EvaluationWait(() => this.#findSchema(name));
      return exists;
    });
  }

  *#findSchema(name: string): Steps<void> {
    const exists = yield* withCatalog(this.#ctx, (catalog) => catalog.entries.hasSchema(name));
    (this.#schemas ??= new Map()).set(name, exists);
  }

  get objectNames(): CatalogObjectNames {
    if (this.#objectNames === undefined) throw new EvaluationWait(() => this.findObjects());
    return this.#objectNames;
  }

  *findObjects(): Steps<void> {
    const { searchPath, user } = this.#ctx.settings.config;
    const { schema, version } = yield* systemCatalog(this.#ctx);
    const isPast = this.#ctx.block?.asOf !== undefined;
    const today = isPast ? (yield* newestSystemCatalog(this.#ctx)).schema : schema;
    const isConnectedTo = (database: string): boolean => isCurrentDatabase(this.#ctx, database);
    const caller = { oid: user.oid, name: user.name, isConnectedTo };
    this.#objectNames = new CatalogObjectNames(schema, searchPath, caller, today, version);
  }

  bytesIn(spans: readonly Span[]): number {
    let bytes = 0;
    for (const span of spans) {
      const known = this.#sizes?.get(span.start);
      if (known === undefined) throw new EvaluationWait(() => this.#measure(spans));
      bytes += known;
    }
    return bytes;
  }

  *#measure(spans: readonly Span[]): Steps<void> {
    const { shared, temporary, signal } = this.#ctx;
    // The spans belong to one relation, or cover everything.
    const sizes = spans.some(({ start }) => isTemporaryId(tableIdOf(start) ?? 0))
      ? spans.map((span) => bytesIn(temporary.rows.state(), span))
      : yield* wait(liveBytesOf(shared.kv, spans, signal));
    spans.forEach(({ start }, i) => (this.#sizes ??= new Map()).set(start, sizes[i] ?? 0));
  }

  serverRows(name: string, args: readonly Datum[] = []): readonly ArrayValue[] {
    const key = JSON.stringify([name, ...args.map(String)]);
    const known = pinnedResult(this.#serverRows, key);
    if (known === undefined) throw new EvaluationWait(() => this.#findServerRows(key, name, args));
    return known;
  }

  blockingPids(pid: number): readonly number[] {
    if (this.#locks === undefined) throw new EvaluationWait(() => this.#findLocks());
    return this.#locks.blockersOf(pid);
  }

  *#findLocks(): Steps<void> {
    this.#locks = new LockView(yield* wait(allNodes(this.#ctx.shared)));
  }

  *#findServerRows(key: string, name: string, args: readonly Datum[]): Steps<void> {
    const make = rowMaker({ name, columns: serverSetColumns(name).map(columnOfText) });
    const rowsOf = must(this.#ctx.shared.features.serverSet(name), name);
    const rows = Array.from(yield* wait(rowsOf(this.#ctx, args)), (row) => listArray(make(row)));
    (this.#serverRows ??= new LruCache(COMPUTED_MAX.value)).set(key, rows);
  }

  inSteps(key: string, work: () => Generator<undefined, string>): string {
    const known = pinnedResult(this.#computed, key);
    if (known === undefined) throw new EvaluationWait(() => this.#compute(key, work()));
    return known;
  }

  *#compute(key: string, work: Generator<undefined, string>): Steps<void> {
    const { signal, pause } = this.#ctx;
    for (;;) {
      const step = work.next();
      if (step.done === true) {
        this.#computed ??= new LruCache(COMPUTED_MAX.value);
        this.#computed.set(key, step.value);
        return;
      }
      yield* wait(pause());
      signal.throwIfAborted();
    }
  }

  get databaseFormat(): FormatContext {
    return databaseFormatOf(this.#ctx.roles);
  }

  currentRow(cursor: string, table: NamedTable): readonly Datum[] {
    const { portals, block } = this.#ctx;
    const wrote = (key: Key): boolean => block?.txn.wrote(key) === true;
    return portals.currentRow(cursor, table, wrote, block?.catalog.hasChanged === true);
  }

  get queryText(): string {
    return hidePasswords(this.#ctx.query);
  }

  get backendPid(): number {
    this.#noteSessionRead();
    return this.#ctx.options.processId;
  }

  get addresses(): Addresses {
    this.#noteSessionRead();
    const { remote, local } = this.#ctx.options;
    return { client: remote, server: local };
  }

  setting(name: string): string | undefined {
    this.#noteSessionRead();
    return this.#ctx.settings.examine(name);
  }

  #noteSessionRead(): void {
    if (this.#ctx.block !== undefined) this.#ctx.block.hasReadSession = true;
  }

  settingFlags(name: string): readonly string[] | undefined {
    return this.#ctx.settings.flagsOf(name);
  }

  get versions(): VersionHooks {
    return (this.#versions ??= versionHooks(this.#ctx, () => (this.past?.length ?? 0) > 0));
  }

  exportSnapshot(): string {
    return once('pg_export_snapshot', () => exportSnapshot(this.#ctx));
  }

  get ctids(): CtidHooks {
    return this.#ctx.ctids();
  }

  signalBackend(pid: number, signal: BackendSignal): boolean {
    return signalBackend(this.#ctx, pid, signal);
  }

  reloadRules(): void {
    requireExecutePrivilege(this.#ctx, 'pg_reload_conf', []);
    const { shared, signal } = this.#ctx;
    once('pg_reload_conf', () =>
      wait(untilAborted(Promise.resolve(shared.clientRules?.reload()), signal)),
    );
  }

  changeSetting(name: string, value: string | null, isLocal: boolean): string {
    this.#noteSessionRead();
    // Open a transaction, so that a later failure in the statement undoes the change and a local setting ends with it.
    this.#ctx.ensureBlock().isFresh = false;
    changeSetting(this.#ctx, name, value ?? undefined, isLocal);
    return this.#ctx.settings.show(name);
  }

  withQueries<T>(work: () => QueryingWork<T>): T {
    return this.#ctx.routines.withQueries(work, this.reads);
  }

  callRoutine(call: RoutineCall, args: readonly Datum[]): Datum {
    const pastTs = call.asOf === undefined ? undefined : this.past?.[call.asOf]?.reads.snapshotTs;
    const isCached = call.isInvariant === true || (call.isReusable === true && this.reusesCalls);
    if (!isCached) return this.#ctx.routines.call(call, args, this.reads, pastTs);
    const { config } = this.#ctx.settings;
    const known = this.#callResults?.get(call, args, config);
    // An evaluation that is repeated after a wait expects the same sequence of recorded actions.
    if (known !== undefined) return once(call.routine.name, () => wait(known));
    const result = this.#ctx.routines.call(call, args, this.reads, pastTs);
    (this.#callResults ??= new CallResults()).set(call, args, config, result);
    return result;
  }

  forSpeculation(): EvalContext {
    const { config } = this.#ctx.settings;
    const known = this.#speculative;
    if (known?.config === config && known.nowMicros === this.#nowMicros) return known.context;
    this.#speculative = { config, nowMicros: this.#nowMicros, context: this.#newSpeculative() };
    return this.#speculative.context;
  }

  #newSpeculative(): EvalContext {
    const { settings } = this.#ctx;
    // Reading the real clock would fix `now()`, and a close guess finds nearly the same rows.
    const arrival = microsOf(this.#statement.ms);
    return restrictedContext({
      ...settings.config.format,
      databaseFormat: this.databaseFormat,
      transactionMicros: this.#nowMicros ?? arrival,
      statementMicros: arrival,
      defaultCollation: this.defaultCollation,
      currentUser: this.currentUser,
      sessionUser: this.sessionUser,
      setting: (name) => settings.examine(name),
      callRoutine: (call, args) => {
        const known = this.#callResults?.get(call, args, settings.config);
        return known === undefined ? abandonTask() : known;
      },
    });
  }

  ddlEvent(): DdlEventData | undefined {
    return this.#ctx.routines.event;
  }

  domainViolation(type: SqlType, value: Datum): SqlError | undefined {
    // An inlined function does not check EXECUTE when it runs.
    for (let { domain } = type.element ?? type; domain !== undefined; { domain } = domain.base) {
      for (const { id, name } of domain.checks.flatMap(({ types = [] }) => routinesCalled(types))) {
        if (this.objectNames.privileges.has('function', undefined, id, 'EXECUTE') === false)
          throw permissionDenied('function', name);
      }
    }
    return violationOf(checkerOf(type), value, this);
  }

  triggerDepth(): number {
    return this.#ctx.triggers.depth;
  }

  get sequences(): SequenceHooks {
    return this.#ctx.sequences;
  }

  get notifications(): NotificationHooks {
    return this.#ctx.notifications;
  }

  get largeObjects(): EvalContext['largeObjects'] {
    return largeObjectHooks(this.#ctx, () => this.objectNames.privileges);
  }

  get advisory(): AdvisoryHooks {
    return this.#ctx.advisory;
  }

  get slots(): EvalContext['slots'] {
    return this.#ctx.replication.hooks();
  }

  sleep(seconds: number): void {
    const record = evaluationRecord();
    if (record?.replay('sleep') !== undefined) return;
    if (!this.#hasSlept) throw new EvaluationWait(() => this.#sleep(seconds));
    this.#hasSlept = false;
    record?.add('sleep', 0n);
  }

  *#sleep(seconds: number): Steps<void> {
    const { signal, recorder } = this.#ctx;
    signal.throwIfAborted();
    const delayMs = Math.min(Math.max(seconds * 1000, 0), SLEEP_MAX_MS);
    this.#hasSlept = recorder.isReplaying;
    if (this.#hasSlept) return;
    yield* wait(confirmSkippedWaits(this.#ctx));
    signal.throwIfAborted();
    const slept = new Promise<void>((resolve, reject) => {
      const onAbort = (): void => {
        timer.cancel();
        reject(signal.reason as Error);
      };
      const timer = this.#env.scheduler.after(delayMs, () => {
        signal.removeEventListener('abort', onAbort);
        resolve();
      });
      signal.addEventListener('abort', onAbort, { once: true });
    });
    yield* wait(sessionWait(cancellationOf(signal), 'sleep', slept));
    this.#hasSlept = true;
  }
}
