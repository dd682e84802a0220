/** Finds the additions among the built-in objects that the binder resolves: overloads, casts, literals and collations. */
import type { BuiltInObserver } from '../../binder/built-in-observer.ts';
import { systemOverloads } from '../../binder/calls/system-overloads.ts';
import { castName, signatureName } from '../../catalog/releases/addition-names.ts';
import { addedValueFinder } from '../../catalog/releases/added-values.ts';
import { additionOf } from '../../catalog/releases/additions.ts';
import { FOLD_CONTEXT } from '../../compile/fold-context.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { Addition } from '../../errors/upgraded.ts';
import { chooseOverload } from '../../functions/resolve-overload.ts';
import type { Cast } from '../../types/casts/casts.ts';
import { findCast } from '../../types/casts/casts.ts';
import type { Collation, SqlType } from '../../types/sql-type.ts';
import { UNKNOWN } from '../../types/sql-type.ts';
import { decodeText } from '../../types/text-format.ts';
import { OLDEST_PEER_VERSION } from '../../../base/version.ts';

export interface Finding extends Addition {
  /** True if older releases accept the feature, but compute other results for some values. */
  readonly isCorrection?: true;
}

/** The functions whose results release 6 has corrected. */
const CORRECTED = new Set(['casefold', 'initcap', 'quote_ident']);

export class BuiltInAdditions implements BuiltInObserver {
  readonly found: (Finding | undefined)[] = [];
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
    if (this.#isStored && CORRECTED.has(name))
      this.found.push({ what: `${name}()`, since: 6, isCorrection: true });
  }

  cast(cast: Cast): void {
    const { from, to } = cast;
    const ofElements = from.element && to.element && { from: from.element, to: to.element };
    this.found.push(additionOf('cast', castName(ofElements ?? cast)));
  }

  literal(type: SqlType, text: string): void {
    this.found.push(literalAddition(type, text));
    if (this.#isStored && !isImmutableIn5(type, text)) {
      const what = `the literal '${text}' in an index, a generated column or a partition key`;
      this.found.push({ what, since: 6 });
    }
  }

  matcher(collation: Collation | undefined): void {
    if (collation?.isNondeterministic === true)
      this.found.push({ what: 'pattern matching with a nondeterministic collation', since: 6 });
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

/** Whether release 5 takes a literal for a constant. It reads any other in a session, which an index does not have. */
function isImmutableIn5(type: SqlType, text: string): boolean {
  if (findCast(UNKNOWN, type, 'explicit')?.isImmutable !== false) return true;
  const part = type.element ?? type.subtype;
  if (part !== undefined) {
    // Release 5 does not take `NULL` or `empty` for a constant here.
    const items = text.split(/[{}[\]()",]/).map((item) => item.trim());
    return (
      part.domain === undefined && items.every((item) => item === '' || isImmutableIn5(part, item))
    );
  }
  if (type.name === 'interval') return !/^\s*-/.test(text);
  if (type.name === 'date' || type.name === 'timestamp') return /^\d{4}-\d\d-\d\d/.test(text);
  return type.name === 'reg';
}
