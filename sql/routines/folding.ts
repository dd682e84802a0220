/**
 * Evaluates a user-defined aggregate over the rows collected for it. Each call of the transition function is a separate
 * evaluation, so the aggregate can wait or yield between rows.
 */
import type { Steps } from '../../base/steps.ts';
import type { BoundUserAggregate } from '../algebra/routine-call.ts';
import type { Compiled } from '../compile/frame.ts';
import { NO_ROW, frameOf } from '../compile/frame.ts';
import { compileIn } from '../compile/row-expressions.ts';
import type { ArrayValue, Datum } from '../types/datum.ts';
import type { RoutineHost } from './host.ts';

interface Fold {
  readonly initial: Compiled | undefined;
  readonly step: Compiled;
  readonly final: Compiled;
  /**
   * The state at the end of earlier evaluations, keyed by their first row. A window frame that only grows resumes from
   * there.
   */
  readonly ended: WeakMap<ArrayValue, Progress>;
}

interface Progress {
  count: number;
  last: ArrayValue | undefined;
  /**
   * The transition state. Undefined if there is no initial value and no state yet; a strict aggregate then takes its
   * first input as the state.
   */
  state: Datum | undefined;
}

const folds = new WeakMap<BoundUserAggregate, Fold>();

function foldOf(folding: BoundUserAggregate): Fold {
  let fold = folds.get(folding);
  if (fold === undefined) {
    const { initial, step, final } = folding;
    fold = {
      initial: initial && compileIn(initial, []),
      step: compileIn(step, []),
      final: compileIn(final, []),
      ended: new WeakMap(),
    };
    folds.set(folding, fold);
  }
  return fold;
}

/**
 * Computes the aggregate. `gathered` is an array with the arguments of each input row, or NULL if there are no rows.
 */
export function* fold(
  host: RoutineHost,
  folding: BoundUserAggregate,
  gathered: Datum,
): Steps<Datum> {
  const { initial, step, final, ended } = foldOf(folding);
  const { isStrict } = folding;
  const rows = ((gathered as ArrayValue | null)?.elements ?? []) as readonly ArrayValue[];
  const value = (compiled: Compiled, parameters: readonly Datum[]): Datum =>
    compiled(NO_ROW, frameOf(host.evalContext, parameters));
  const next = (state: Datum | undefined, args: readonly Datum[]): Datum | undefined => {
    if (isStrict && (state === null || args.includes(null))) return state;
    return isStrict && state === undefined ? args[0] : value(step, [state ?? null, ...args]);
  };
  const [first] = rows;
  const known = first && ended.get(first);
  let progress = known !== undefined && rows[known.count - 1] === known.last ? known : undefined;
  let result: Datum = null;
  yield* host.repeat(() => {
    if (progress === undefined) {
      progress = { count: 0, last: undefined, state: initial && value(initial, []) };
      return true;
    }
    const row = rows[progress.count];
    if (row === undefined) {
      result = value(final, [progress.state ?? null]);
      if (first !== undefined) ended.set(first, progress);
      return false;
    }
    progress.state = next(progress.state, row.elements);
    progress.last = row;
    progress.count++;
    return true;
  });
  return result;
}
