/** Finds the additions among the built-in objects that the binder resolves: overloads, casts, literals and collations. */
import type { RoutineCall } from '../../algebra/routine-call.ts';
import type { BuiltInObserver } from '../../binder/built-in-observer.ts';
import { systemOverloads } from '../../binder/calls/system-overloads.ts';
import { castName, signatureName } from '../../catalog/releases/addition-names.ts';
import { addedValueFinder } from '../../catalog/releases/added-values.ts';
import { additionOf } from '../../catalog/releases/additions.ts';
import type { ChangedCall, Finding } from '../../catalog/releases/changed-calls.ts';
import { CHANGED_CALLS } from '../../catalog/releases/changed-calls.ts';
import { FOLD_CONTEXT } from '../../compile/fold-context.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { Addition } from '../../errors/upgraded.ts';
import { chooseOverload } from '../../functions/resolve-overload.ts';
import type { Cast } from '../../types/casts/casts.ts';
import type { Collation, SqlType } from '../../types/sql-type.ts';
import { decodeText } from '../../types/text-format.ts';
import { OLDEST_PEER_VERSION } from '../../../base/version.ts';

export class BuiltInAdditions implements BuiltInObserver {
  readonly found: (Finding | undefined)[] = [];
  readonly routineCalls: RoutineCall[] = [];
  /** True for an expression whose results are stored: that of an index, a generated column or a partition key. */
  readonly #isStored: boolean;
  /** The routine whose body is bound. It is not in the catalog yet, so a recursive call can resolve to a built-in. */
  readonly #ownName: string | undefined;

  constructor(isStored = false, ownName?: string) {
    this.#ownName = ownName;
    this.#isStored = isStored;
  }

  call(registry: 'function' | 'operator', name: string, argTypes: readonly SqlType[]): void {
    if (name === this.#ownName) return;
    this.found.push(overloadAddition(registry, name, argTypes));
    this.#noteChanges(name, ({ inCollation }) => inCollation === undefined);
  }

  cast(cast: Cast): void {
    const { from, to } = cast;
    const ofElements = from.element && to.element && { from: from.element, to: to.element };
    this.found.push(additionOf('cast', castName(ofElements ?? cast)));
  }

  literal(type: SqlType, text: string): void {
    this.found.push(literalAddition(type, text));
  }

  collated(name: string, collation: Collation): void {
    this.#noteChanges(name, ({ inCollation }) => inCollation?.(collation) === true);
  }

  routine(call: RoutineCall): void {
    this.routineCalls.push(call);
  }

  #noteChanges(name: string, applies: (change: ChangedCall) => boolean): void {
    for (const change of CHANGED_CALLS) {
      const matters = this.#isStored || change.isCorrection !== true;
      if (matters && change.names.includes(name) && applies(change)) this.found.push(change);
    }
  }
}

export function overloadAddition(
  registry: 'function' | 'operator',
  name: string,
  argTypes: readonly SqlType[],
): Addition | undefined {
  const choice = chooseOverload(systemOverloads(name), argTypes);
  return additionOf(
    registry,
    choice.kind === 'found' ? signatureName(name, choice.overload) : name,
  );
}

/** Judges a call whose argument types are unknown. It is an addition if all overloads with that many arguments are. */
export function namedCallAddition(name: string, argCount: number): Addition | undefined {
  const all = systemOverloads(name)
    .filter(({ argTypes: { length }, variadicType }) =>
      variadicType === undefined ? length === argCount : length <= argCount,
    )
    .map((overload) => additionOf('function', signatureName(name, overload)));
  const added = all.filter((each) => each !== undefined);
  return added.length < all.length ? undefined : added.sort((a, b) => a.since - b.since)[0];
}

export function literalAddition(type: SqlType, text: string): Addition | undefined {
  try {
    const find = addedValueFinder(type, OLDEST_PEER_VERSION);
    return find?.(decodeText(type, text, FOLD_CONTEXT));
  } catch (error) {
    if (error instanceof SqlError) return undefined;
    throw error;
  }
}
