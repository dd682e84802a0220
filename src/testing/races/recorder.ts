/** Records the histories of a cluster's transactions while a test looks for races. All nodes share one recorder. */
import type { KvTxn, TableFence } from '../../../base/kv/kv-txn.ts';
import type { ReadFilter, RowMatcher } from '../../../base/kv/read-filter.ts';
import { attempt } from '../../../base/kv/read-filter.ts';
import { lazy } from '../../../base/lazy.ts';
import { unpacked } from '../../../base/packed-rows.ts';
import type { Key } from '../../../base/span.ts';
import { isTemporaryId } from '../../../sql/catalog/temporary/temporary-ids.ts';
import { codecOf } from '../../../sql/exec/tables/table-codec.ts';
import type { Execution } from '../../../sql/plan/execution.ts';
import { filterDecoder } from '../../../sql/plan/filters/filter-codec.ts';
import type { FilteredScan, ScanFilters } from '../../../sql/plan/filters/scan-filter.ts';
import { planScanFilters } from '../../../sql/plan/filters/scan-filter.ts';
import type { Frame } from '../../../sql/plan/frame.ts';
import type { Plan } from '../../../sql/plan/statement-planner.ts';
import { NO_SESSION } from '../../../sql/programs/no-session.ts';
import { cachedTable } from '../../../sql/session/conflicts/conflict-site.ts';
import type {
  NestedText,
  TransactionObserver,
} from '../../../sql/session/node/transaction-observer.ts';
import type { SessionContext } from '../../../sql/session/state/session-context.ts';
import type { History, Lock, Step } from './history.ts';
import { isTableMode, tableLockName } from './history.ts';
import type { PlanFacts } from './plan-facts.ts';
import { factsOf } from './plan-facts.ts';

/** The most statements, scans and written rows, together, of all transactions that ran beside another. */
export const EVENTS_MAX = 100_000;
/** The most memory for the texts, keys and values of those transactions and of the open ones. */
export const BYTES_MAX = 64 << 20;
/** An estimate for the objects of a step, read, write or lock. */
const ENTRY_BYTES = 100;

const ADVISORY = 'advisory ';

interface Open {
  readonly history: History;
  hasOverlap: boolean;
  hasStatements: boolean;
  events: number;
  bytes: number;
  /** True once a limit has kept something out of the history. */
  isTruncated: boolean;
  /** The advisory locks and table locks that the history has, each after its strength. */
  readonly held: Set<string>;
  /** The client's running statement, and its first step. */
  statement: { readonly of: object | undefined; readonly first: Step } | undefined;
  /** The step in which a request has failed. It is probably about to run again. */
  failed: Step | undefined;
}

interface KnownScan {
  readonly scan: FilteredScan;
  readonly columns: ReadonlySet<string>;
  readonly filters: ScanFilters;
}

export interface Recording {
  readonly histories: readonly History[];
  readonly isComplete: boolean;
  /** False if no transaction has begun and run a query or a change. */
  readonly hasStatements: boolean;
  /** False if none of the transactions that have run one has committed. */
  readonly hasCommits: boolean;
}

export class RaceRecorder implements TransactionObserver {
  isOn = false;
  #ticks = 0;
  readonly #open = new Map<SessionContext, Open>();
  #ended: History[] = [];
  #events = 0;
  #bytes = 0;
  #isComplete = true;
  #hasStatements = false;
  #hasCommits = false;
  readonly #facts = new WeakMap<Plan, PlanFacts>();
  readonly #scans = new WeakMap<object, KnownScan>();
  readonly #decode = filterDecoder(NO_SESSION);

  start(): void {
    this.isOn = this.#isComplete = true;
    this.#hasStatements = this.#hasCommits = false;
    this.#events = this.#bytes = 0;
  }

  /** Returns the transactions that have run beside another. Those that are still open count as aborted. */
  stop(): Recording {
    for (const ctx of [...this.#open.keys()]) this.onEnd(ctx, false);
    const histories = this.#ended;
    this.#ended = [];
    this.isOn = false;
    return {
      histories,
      isComplete: this.#isComplete,
      hasStatements: this.#hasStatements,
      hasCommits: this.#hasCommits,
    };
  }

  onBegin(ctx: SessionContext): void {
    if (!this.isOn) return;
    const beganAt = this.#open.get(ctx)?.history.beganAt ?? ++this.#ticks;
    const history: History = {
      beganAt,
      endedAt: Infinity,
      isCommitted: false,
      isBlock: false,
      isReadOnly: false,
      isolation: undefined,
      steps: [],
      reads: [],
      writes: [],
      locks: [],
    };
    const { hasOverlap = false, events = 0, bytes = 0 } = this.#open.get(ctx) ?? {};
    // A retry discards the history of the previous attempt.
    this.#bytes -= bytes;
    this.#open.set(ctx, {
      history,
      hasOverlap,
      hasStatements: false,
      events,
      bytes: 0,
      isTruncated: false,
      held: new Set(),
      statement: undefined,
      failed: undefined,
    });
    if (this.#open.size > 1) for (const open of this.#open.values()) open.hasOverlap = true;
  }

  onEnd(ctx: SessionContext, isCommitted: boolean): void {
    const open = this.#open.get(ctx);
    if (open === undefined) return;
    this.#open.delete(ctx);
    this.#hasCommits ||= isCommitted && open.hasStatements;
    if (!open.hasOverlap || open.isTruncated) this.#bytes -= open.bytes;
    if (!open.hasOverlap) return;
    const { history } = open;
    history.endedAt = ++this.#ticks;
    history.isCommitted = isCommitted;
    history.snapshotTs = ctx.block?.txn.snapshotTs;
    if (isCommitted && history.writes.length > 0) history.commitTs = ctx.lastCommitTs;
    if (isCommitted) {
      // A lock that was released before the commit has protected nothing.
      const held = new Set(Array.from(ctx.advisory.held(), ([name]) => ADVISORY + name));
      history.locks = history.locks.filter(
        ({ name }) => !name.startsWith(ADVISORY) || held.has(name),
      );
    }
    this.#events += open.events;
    if (this.#events > EVENTS_MAX || open.isTruncated) this.#isComplete = false;
    else if (history.steps.length > 0) this.#ended.push(history);
  }

  onPlan(ctx: SessionContext, plan: Plan, execution: Execution, nested?: NestedText): void {
    const open = this.#open.get(ctx);
    const { txn } = execution;
    // A replay repeats statements that are recorded already, with the same results.
    if (open === undefined || txn === undefined || ctx.recorder.isReplaying) return;
    this.#hasStatements = open.hasStatements = true;
    if (ctx.block === undefined || !hasRoom(open)) return;
    const step = this.#addStep(ctx, open, plan, execution, nested);
    if (!this.#charge(open, step.text.length)) return;
    execution.onScan = (describe, frame) => this.#addRead(open, step, describe, frame);
    execution.txn = withOverrides(txn, this.#recordingCalls(ctx, open, step, txn));
  }

  #addStep(
    ctx: SessionContext,
    open: Open,
    plan: Plan,
    { evalContext: format }: Execution,
    nested: NestedText | undefined,
  ): Step {
    const { history, statement, failed } = open;
    // A substring would keep the whole message or routine alive.
    const text = structuredClone(
      (
        nested?.text.slice(nested.parsed.start, nested.parsed.end) ??
        ctx.statement?.text ??
        ''
      ).trim(),
    );
    const shape = ctx.shared.statementCounts.names.ofText(text).id;
    const facts = this.#facts.getOrInsertComputed(plan, () => factsOf(plan.lockingRel));
    // A restart or a replay runs a statement again. Its first run has then had no effect.
    const first = statement?.of === ctx.statement ? statement?.first : undefined;
    const isRerun = nested === undefined && (failed !== undefined || first?.facts === facts);
    if (first?.shape === shape && isRerun) forgetFrom(open, first);
    else if (first !== undefined && failed?.shape === shape) forgetFrom(open, failed);
    open.failed = undefined;
    history.isBlock = ctx.block?.isExplicit === true;
    history.isReadOnly = ctx.block?.isReadOnly === true;
    history.isolation = ctx.settings.config.chosenIsolation;
    const hold = (name: string, strength: Lock['strength']): void => {
      if (open.held.has(strength + name)) return;
      open.held.add(strength + name);
      this.#addLock(open, name, strength);
    };
    for (const [name, strength] of ctx.advisory.held()) hold(ADVISORY + name, strength);
    for (const { tableId, mode } of ctx.block?.tableLocks ?? [])
      if (isTableMode(mode)) hold(tableLockName(tableId), mode);

    const step = { at: ++this.#ticks, text, shape, facts, format, keys: new Set<Key>() };
    history.steps.push(step);
    if (first === undefined || (first.shape === shape && isRerun))
      open.statement = { of: ctx.statement, first: step };
    return step;
  }

  #addRead(open: Open, step: Step, describe: () => FilteredScan, frame: Frame): void {
    const { scan, columns, filters } = this.#scanOf(describe);
    const kind = step.facts.lockedScans.get(scan.id) ?? 'plain';
    if (isTemporaryId(scan.table.id) || !hasRoom(open)) return;
    const filter = filters.ofRows(frame);
    if (!this.#charge(open, filter?.valueBytes?.() ?? 0)) return;
    const matcher = lazy(() => ({ found: this.#matcherOf(filter) }));
    open.history.reads.push({
      step,
      table: scan.table,
      kind,
      isKeyShare: step.facts.keyShareScans.has(scan.id),
      columns,
      matcher: () => matcher().found,
    });
  }

  #scanOf(describe: () => FilteredScan): KnownScan {
    let known = this.#scans.get(describe);
    if (known === undefined) {
      const scan = describe();
      const columns = new Set(scan.ordinals.map((i) => scan.table.columns[i]?.name ?? ''));
      this.#scans.set(describe, (known = { scan, columns, filters: planScanFilters(scan) }));
    }
    return known;
  }

  #matcherOf(filter: ReadFilter | undefined): RowMatcher | undefined {
    const bytes = filter?.encode();
    return bytes && attempt(() => this.#decode(bytes, { stepsLeft: Infinity }));
  }

  #addLock(open: Open, name: string, strength: Lock['strength']): void {
    if (this.#charge(open, name.length))
      open.history.locks.push({ at: ++this.#ticks, name, strength });
  }

  /** Accounts for an entry of a history. Returns false if it does not fit. */
  #charge(open: Open, dataBytes: number): boolean {
    const bytes = ENTRY_BYTES + dataBytes;
    open.isTruncated ||= this.#bytes + bytes > BYTES_MAX;
    if (open.isTruncated) return false;
    open.bytes += bytes;
    this.#bytes += bytes;
    return true;
  }

  /** Returns replacements for the calls that lock or write rows. */
  #recordingCalls(ctx: SessionContext, open: Open, step: Step, txn: KvTxn): Partial<KvTxn> {
    const { history } = open;
    const tableOf = (fence: TableFence | undefined): ReturnType<typeof cachedTable> =>
      fence === undefined || isTemporaryId(fence.tableId)
        ? undefined
        : cachedTable(ctx.shared, fence.tableId);
    const write = async (
      key: Key,
      after: Uint8Array | undefined,
      fence?: TableFence,
    ): Promise<void> => {
      const table = tableOf(fence);
      if (table === undefined || fence === undefined || !hasRoom(open)) return;
      step.keys.add(key);
      this.#addLock(open, key, after === undefined ? 'update' : 'no key update');
      if (!key.startsWith(codecOf(table).prefix)) return;
      this.#addLock(open, tableLockName(table.id), 'RowExclusiveLock');
      // Unlike other reads, `peek` takes no reservation.
      const [before] = await txn.peek([key], fence);
      if (this.#charge(open, (before?.length ?? 0) + (after?.length ?? 0)))
        history.writes.push({ step, at: ++this.#ticks, table, key, before, after });
    };
    return {
      putPacked: async (part, fence) => {
        for (const { key, value } of unpacked(part)) await write(key, value, fence);
        await txn.putPacked(part, fence);
      },
      put: (key, value, fence) => write(key, value, fence).then(() => txn.put(key, value, fence)),
      delete: (key, fence) => write(key, undefined, fence).then(() => txn.delete(key, fence)),
      lock: async (keys, fence, options) => {
        const { strength, isImplicit, ignoresValues } = options;
        try {
          const rows = await txn.lock(keys, fence, options);
          // PostgreSQL locks no missing row. The locks of a change count when it writes.
          for (const { key, value } of isImplicit === true ? [] : rows)
            if (value !== undefined || ignoresValues === true) this.#addLock(open, key, strength);
          return rows;
        } catch (error) {
          open.failed = step;
          const [table, [key]] = [tableOf(fence), keys];
          if (
            isImplicit === true &&
            table !== undefined &&
            key !== undefined &&
            this.#charge(
              open,
              keys.reduce((sum, each) => sum + each.length, 0),
            )
          ) {
            for (const each of keys) step.keys.add(each);
            history.writes.push({
              step,
              at: ++this.#ticks,
              table,
              key,
              before: undefined,
              after: undefined,
            });
          }
          throw error;
        }
      },
      lockSkipLocked: async (keys, fence, options) => {
        const result = await txn.lockSkipLocked(keys, fence, options);
        for (const i of result.taken) this.#addLock(open, keys[i] ?? '', options.strength);
        return result;
      },
    };
  }
}

function hasRoom(open: Open): boolean {
  return ++open.events <= EVENTS_MAX && !open.isTruncated;
}

function forgetFrom({ history, held }: Open, { at }: Step): void {
  held.clear();
  history.steps = history.steps.filter((step) => step.at < at);
  history.reads = history.reads.filter(({ step }) => step.at < at);
  history.writes = history.writes.filter((write) => write.at < at);
  history.locks = history.locks.filter((lock) => lock.at < at);
}

/** Returns a view of `target` in which some members are replaced. */
function withOverrides<T extends object>(target: T, overrides: Partial<T>): T {
  return new Proxy(target, {
    get: (_, name): unknown => {
      const member: unknown = Reflect.get(name in overrides ? overrides : target, name);
      return typeof member === 'function' ? member.bind(target) : member;
    },
  });
}
