/**
 * Lets the statements that a client has sent together share their round trips. When one of them has to ask another
 * node, the later ones are *rehearsed*: their cached plans run as speculative tasks (sql/exec/runahead.ts), which
 * prefetch their reads and report the rows that they would lock (cluster/gateway/locks/lock-ahead.ts).
 *
 * A rehearsal has no effect, and does not see what the statements before it will write. Each statement still runs in
 * its turn, and asks for whatever was not predicted.
 */
import { must } from '../../../base/assert.ts';
import type { UpcomingLock, UpcomingStatements } from '../../../base/kv/kv-txn.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { isPromise } from '../../../base/maybe-promise.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { StatementMemory } from '../../exec/node-memory.ts';
import { Speculation } from '../../exec/speculation.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import type { EvalContext } from '../../functions/eval-context.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import { programFrame } from '../../plan/frame.ts';
import { rehearse } from '../../plan/rehearsal.ts';
import { programContext } from '../../programs/no-session.ts';
import { applyModes } from '../conflicts/table-modes.ts';
import { SessionEvalContext } from '../evaluation/session-eval-context.ts';
import type { SessionContext } from '../state/session-context.ts';
import { execPorts, executionOf } from './execution.ts';
import { shareParents } from './open-plan.ts';
import type { Executable } from './planned-runner.ts';
import { type RowRoute, rowRouteOf } from './statement-route.ts';

/** The look-ahead covers no more statements than this at a time. */
const STATEMENTS_MAX = threshold('look-ahead.STATEMENTS_MAX', 64, 1);

/** Undefined if they are unknown. */
type Locks = readonly UpcomingLock[] | undefined;

const NO_LOCKS: Locks = [];
const NOT_ALONE = { isAlone: false };

interface Entry extends Executable {
  /** The result of its rehearsal. */
  rehearsed?: Promise<Locks> | undefined;
}

/** What the rehearsals of one window share. */
interface Tasks {
  readonly speculation: Speculation;
  readonly memory: StatementMemory;
  readonly evalContext: EvalContext;
}

export class LookAhead implements UpcomingStatements {
  /** The running statement and the known ones after it. Undefined until the transaction has asked for them. */
  window: Entry[] | undefined;
  readonly #ctx: SessionContext;
  readonly #upcoming: () => Iterable<Executable>;
  /** The rehearsals that the running statement has started. */
  readonly #started: Promise<Locks>[] = [];
  #tasks: Tasks | undefined;

  /** `upcoming` gives the next statements of the transaction, as far as they have cached plans. */
  constructor(ctx: SessionContext, upcoming: () => Iterable<Executable>) {
    this.#ctx = ctx;
    this.#upcoming = upcoming;
  }

  prefetch(): void {
    if (!isRewriteOn('runahead') || this.#ctx.block?.txn.snapshotTs === undefined) return;
    for (const entry of this.#entries().slice(1)) void this.#rehearse(entry);
  }

  locks(): MaybePromise<Iterable<UpcomingLock>> | undefined {
    const all = this.#entries();
    if (all.length < 2) return undefined;
    const routes: (RowRoute | undefined)[] = [];
    for (let i = 0; i < all.length; i++) {
      const { plan } = all[i] as Entry;
      const route = rowRouteOf(this.#ctx, plan, NOT_ALONE);
      if (!this.#hasKnownLocks(plan, route, routes.length)) break;
      routes.push(route);
    }
    const entries = routes.length === all.length ? all : all.slice(0, routes.length);
    if (!entries.some(({ plan }, distance) => distance > 0 && !plan.isReadOnly)) return undefined;
    let evalContext: EvalContext | undefined;
    const predicted = entries.map((entry, distance): MaybePromise<Locks> => {
      if (entry.plan.isReadOnly) return NO_LOCKS;
      if (routes[distance] === undefined) return this.#rehearse(entry);
      // The running program is making its only request.
      if (distance === 0) return NO_LOCKS;
      try {
        return this.#locksOfProgram(entry, (evalContext ??= clockContext(this.#ctx)));
      } catch {
        // A real error is reported when the statement runs.
        return undefined;
      }
    });
    if (!predicted.some(isPromise)) return this.#inOrder(entries, predicted as Locks[]);
    // The reads of the others cost no further round trip now.
    if (this.#ctx.block?.txn.prefetcher() !== undefined) this.prefetch();
    return Promise.all(predicted.map(async (each) => each)).then((locks) =>
      this.#inOrder(entries, locks),
    );
  }

  /** Call this after a statement has succeeded, if there is a window. No task runs between statements. */
  advance(): MaybePromise<void> {
    if (this.#started.length > 0)
      return Promise.all(this.#started.splice(0)).then(() => this.advance());
    this.window?.shift();
    // After an error between two statements, the next one is not the expected one.
    if (this.window?.length === 0 || this.#ctx.statement?.running === undefined) this.close();
    return undefined;
  }

  close(): void {
    this.#endTasks();
    this.window = undefined;
  }

  #endTasks(): void {
    this.#tasks?.speculation.close();
    this.#tasks?.memory.end();
    this.#tasks = undefined;
    this.#started.length = 0;
    for (const entry of this.window ?? []) entry.rehearsed = undefined;
  }

  #entries(): readonly Entry[] {
    const { block, recorder, isInRoutine } = this.#ctx;
    const running = this.#ctx.statement?.running;
    if (running === undefined || block === undefined || recorder.isReplaying || isInRoutine)
      return [];
    if (block.catalog.isPrivate || block.asOf !== undefined) return [];
    if (this.#tasks?.speculation.prefetch.isStale === true) this.#endTasks();
    if (this.window !== undefined) return this.window;
    const entries: Entry[] = [{ plan: running.plan, parameters: running.parameters }];
    for (const each of this.#upcoming()) if (entries.push(each) > STATEMENTS_MAX.value) break;
    if (entries.length > 1) this.window = entries;
    return entries;
  }

  /** Later locks must not be held while a statement waits for something else. */
  #hasKnownLocks(plan: Plan, route: RowRoute | undefined, distance: number): boolean {
    const ctx = this.#ctx;
    if (route !== undefined) {
      const { program } = plan;
      return (
        (route === 'row in the block' || distance === 0) &&
        (program?.kind !== 'change' || program.locksOnce)
      );
    }
    if (plan.rehearsal?.hasAllLocks !== true || applyModes(ctx, plan)) return false;
    return plan.isReadOnly || !must(ctx.block).isReadOnly;
  }

  #locksOfProgram({ plan, parameters }: Entry, evalContext: EvalContext): Locks {
    const frame = programFrame(executionOf(this.#ctx, { parameters, evalContext }));
    const lock = plan.program?.upcomingLock(frame);
    return lock === undefined || lock.keys.length === 0 ? undefined : [lock];
  }

  *#inOrder(entries: readonly Entry[], predicted: readonly Locks[]): Generator<UpcomingLock, void> {
    const ctx = this.#ctx;
    for (let distance = 0; distance < predicted.length; distance++) {
      const locks = predicted[distance];
      const { plan } = must(entries[distance]);
      if (locks === undefined) return;
      if (distance > 0 && locks.length > 0 && plan.parents.length > 0) {
        if (ctx.shared.kv.admitsWriters(plan.parents) !== true) return;
        void shareParents(ctx, plan);
      }
      for (let i = 0; i < locks.length; i++) {
        const { keys, table, strength } = locks[i] as UpcomingLock;
        yield { distance, keys, table, strength };
      }
    }
  }

  #rehearse(entry: Entry): Promise<Locks> | undefined {
    const ctx = this.#ctx;
    const { plan, parameters } = entry;
    const { rehearsal } = plan;
    if (entry.rehearsed !== undefined || rehearsal === undefined) return entry.rehearsed;
    if (this.#tasks === undefined) {
      const prefetcher = ctx.block?.txn.prefetcher(true);
      if (prefetcher?.isReady !== true) return undefined;
      const memory = ctx.keptMemory.forStatement();
      this.#tasks = {
        memory,
        speculation: new Speculation(prefetcher, { ...execPorts(ctx), memory }),
        evalContext: new SessionEvalContext(ctx),
      };
    }
    const execution = executionOf(ctx, { parameters, evalContext: this.#tasks.evalContext });
    entry.rehearsed = rehearse(rehearsal, execution, this.#tasks.speculation);
    this.#started.push(entry.rehearsed);
    return entry.rehearsed;
  }
}

/** Returns a context that has no session, so that a sequence or a random number ends a prediction. */
function clockContext(ctx: SessionContext): EvalContext {
  const reading = new SessionEvalContext(ctx);
  return programContext(reading, reading.offloader !== undefined);
}
