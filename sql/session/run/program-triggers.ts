/**
 * Fires BEFORE UPDATE row triggers inside a row program, without the statement's session. The ordinary interpreter runs
 * the function, which may use variables, control flow, built-in functions and the program's clock.
 *
 * Anything else throws, such as an SQL statement, a notice, an exception block or a user-defined name. The trigger has
 * then had no effect, so the program is refused and the operators run the statement. The same happens after any
 * error.
 *
 * Names are resolved as for a superuser, so only built-in objects are allowed, and not those of extensions. A user who
 * has lost EXECUTE on a built-in function does not take this route (statement-route.ts). The functions that are
 * restricted by default all need a session.
 */
import { must } from '../../../base/assert.ts';
import { type Steps, wait } from '../../../base/steps.ts';
import type { BindContext } from '../../binder/bind-context.ts';
import type { Variables } from '../../binder/variables.ts';
import type { RoutineDescriptor, TriggerDescriptor } from '../../catalog/routines/routines.ts';
import type { SqlError } from '../../errors/sql-error.ts';
import { evaluating, evaluatingWhile, firstResult, waitFor } from '../../exec/evaluation-wait.ts';
import { MemoryBudget, datumBytes } from '../../exec/memory-budget.ts';
import type { Firing, RowTriggerHost } from '../../exec/triggers/trigger-host.ts';
import type { EvalContext } from '../../functions/eval-context.ts';
import { TRIGGER_FUNCTIONS } from '../../functions/system/trigger-functions.ts';
import type { CachedBinding, MemoryCharge, RoutineHost } from '../../routines/host.ts';
import { DEFAULT_OPTIONS } from '../../routines/language-options.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { SizedCache } from '../../../base/cache/sized-cache.ts';
import { type ProgramClock, programContext } from '../../programs/no-session.ts';
import { bindCacheable, isBindingValid, isBuiltIn } from '../routines/cached-bindings.ts';
import {
  TriggerConditions,
  evaluateCondition,
  returnedRow,
  triggerActivation,
} from '../routines/trigger-calls.ts';
import type { SharedState } from '../node/shared-state.ts';
import type { SessionContext } from '../state/session-context.ts';
import { withNames } from './binding.ts';
import { SessionState } from '../state/session-state.ts';
import { noSession } from '../../compile/fold-context.ts';
import { requireFetchedFor } from '../../exec/triggers/trigger-fields.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A row program does not yield, so each of its triggers may run only this many instructions. */
const INSTRUCTIONS_MAX = threshold('program-triggers.INSTRUCTIONS_MAX', 500, 1);
const VARIABLE_BYTES_MAX = threshold('program-triggers.VARIABLE_BYTES_MAX', 1 << 20, 16);
const SEARCH_PATHS_MAX = threshold('program-triggers.SEARCH_PATHS_MAX', 64, 1);
/** The estimated size of a session's state. */
const CONTEXT_BYTES = 48 << 10;

const CONDITIONS = new TriggerConditions();
/** The contexts in which names are resolved, by database and search path. They run no statements. */
const resolvers = new WeakMap<SharedState, SizedCache<SessionContext>>();

/** Frees what is cached for a database whose state is discarded. */
export function clearProgramTriggers(shared: SharedState): void {
  resolvers.get(shared)?.clear();
}

/** Returns the host for the triggers of one execution of a row program. */
export function programTriggers(
  shared: SharedState,
  searchPath: readonly string[],
  clock: ProgramClock,
): RowTriggerHost {
  const path = searchPath.map((name) => `"${name.replaceAll('"', '""')}"`).join(', ');
  let byPath = resolvers.get(shared);
  if (byPath === undefined)
    resolvers.set(
      shared,
      (byPath = new SizedCache(SEARCH_PATHS_MAX.value, shared.memory.caches.statements)),
    );
  let ctx = byPath.get(path);
  if (ctx === undefined) {
    ctx = SessionState.withoutClient(shared, { roleOid: undefined });
    ctx.settings.setDefaults(new Map([['search_path', path]]));
    byPath.set(path, ctx, CONTEXT_BYTES + path.length);
  }
  return new ProgramTriggers(ctx, programContext(clock, shared.callRunner !== undefined));
}

class ProgramTriggers implements RowTriggerHost, RoutineHost {
  readonly evalContext: EvalContext;
  readonly options = DEFAULT_OPTIONS;
  readonly epoch = 0;
  readonly #ctx: SessionContext;

  constructor(ctx: SessionContext, evalContext: EvalContext) {
    this.#ctx = ctx;
    this.evalContext = evalContext;
  }

  *evaluateWhen(trigger: TriggerDescriptor, firing: Firing): Steps<boolean> {
    const condition = yield* CONDITIONS.bind(this.#ctx, firing.table, trigger);
    if (!isBuiltIn(condition)) noSession();
    requireFetchedFor(trigger.when, firing);
    return yield* evaluateCondition(condition.value, firing, this.evalContext);
  }

  *fire(trigger: TriggerDescriptor, firing: Firing): Steps<Row | undefined> {
    if (typeof trigger.routine === 'string') {
      requireFetchedFor(undefined, firing);
      const builtIn = must(TRIGGER_FUNCTIONS.get(trigger.routine));
      return yield* evaluating(() => builtIn.run({ ...firing, trigger }, this.evalContext));
    }
    const routine = yield* this.#routine(trigger.routine, trigger.routineVersion);
    if (routine.settings.length > 0) noSession();
    requireFetchedFor(routine, firing);
    const activation = triggerActivation(this, routine, trigger, firing);
    yield* activation.run();
    return returnedRow(activation, firing);
  }

  /** Replacing a function changes the descriptors of its tables, so their schema fences also cover its version. */
  *#routine(id: number, version = 0): Steps<RoutineDescriptor> {
    const { catalogCache } = this.#ctx.shared;
    if ((catalogCache.byId(id)?.version ?? version) < version) catalogCache.forget(id);
    const found =
      catalogCache.byId(id) ?? (yield* withNames(this.#ctx, (names) => wait(names.byId(id)))).value;
    return found?.kind === 'routine' && found.version >= version ? found : noSession();
  }

  repeat(step: () => boolean): Steps<void> {
    let instructions = 0;
    const isDue = (): boolean => ++instructions > INSTRUCTIONS_MAX.value;
    return evaluatingWhile(step, { isDue, yieldNow: noSession });
  }

  firstResult(compute: () => Datum): Datum {
    return firstResult('expression', compute);
  }

  *bind<T>(
    text: string,
    variables: Variables,
    use: (ctx: BindContext) => T,
  ): Steps<CachedBinding<T>> {
    const held = yield* bindCacheable(this.#ctx, { text, parameterTypes: [], variables }, use);
    return isBuiltIn(held) ? held : noSession();
  }

  isValid(held: CachedBinding<unknown>): boolean {
    return isBuiltIn(held) && isBindingValid(this.#ctx, held);
  }

  catchable(): SqlError | undefined {
    return undefined;
  }

  writeBuffered(): void {
    // These triggers insert no rows.
  }

  newMemoryCharge(): MemoryCharge {
    return new MemoryBudget('function', { workMemBytes: VARIABLE_BYTES_MAX.value });
  }

  readonly waitFor = waitFor;
  readonly bytesOf = datumBytes;
  readonly once = noSession;
  readonly plan = noSession;
  readonly execute = noSession;
  readonly parse = noSession;
  readonly perform = noSession;
  readonly subtransaction = noSession;
  readonly endTransaction = noSession;
  readonly notice = noSession;
  readonly cursorName = noSession;
  readonly closeCursor = noSession;
  readonly callStack = noSession;
}
