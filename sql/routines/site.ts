/**
 * A site is an expression, statement or type in a routine whose names are bound when it first runs. The result is
 * cached for all sessions. It stays valid while the catalog is unchanged and the variables that it references keep
 * their types.
 */
import type { Steps } from '../../base/steps.ts';
import type { Scalar } from '../algebra/scalar.ts';
import type { BindContext } from '../binder/bind-context.ts';
import { fieldNamed } from '../binder/expressions/rows.ts';
import type { Variables } from '../binder/variables.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Names } from '../parser/plpgsql/names.ts';
import { findVariable } from '../parser/plpgsql/names.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { Activation } from './activation.ts';
import { isAlike, isAnyRecord } from './conversions.ts';
import type { CachedBinding } from './host.ts';
import { TRANSITION_TABLE_PREFIX } from '../binder/variables.ts';
import { must } from '../../base/assert.ts';
import type { Rel } from '../algebra/rel.ts';
import { ArrayUses } from './array-uses.ts';
import { threshold } from '../../base/thresholds.ts';

/**
 * Maximum number of cached bindings per site. Different search paths, users or record types need different bindings.
 */
const VARIANTS_MAX = threshold('site.VARIANTS_MAX', 8, 1);

/** How to resolve a name that matches both a variable and a column. If undefined, the session's setting applies. */
export type Conflict = Variables['conflict'] | undefined;

/** A snapshot of an activation's variable types for the binder. It records which variables the binder references. */
export class TrackedVariables implements Variables {
  readonly types: readonly SqlType[];
  readonly conflict: Variables['conflict'];
  readonly namesIn: Variables['namesIn'];
  readonly used = new Set<number>();
  /** Set once a statement has been bound that references an array. */
  arrayUses: ArrayUses | undefined;
  readonly #names: Names;
  readonly #tables: Activation['tables'];

  constructor(
    { types, tables, namesIn }: Pick<Activation, 'types' | 'tables' | 'namesIn'>,
    names: Names,
    conflict: Variables['conflict'],
  ) {
    this.types = types.slice();
    this.conflict = conflict;
    this.namesIn = namesIn;
    this.#names = names;
    this.#tables = tables;
  }

  named(parts: readonly string[]): Scalar | undefined {
    const [first = ''] = parts;
    if (first.startsWith(TRANSITION_TABLE_PREFIX)) {
      const slot = this.#tables?.get(first.slice(TRANSITION_TABLE_PREFIX.length));
      return slot === undefined ? undefined : this.slot(slot);
    }
    const found = findVariable(this.#names, parts, ({ slot }) => {
      return this.slot(slot).type.name === 'record';
    });
    if (found === undefined) return undefined;
    const { variable, fields } = found;
    return fields.reduce((row, field) => {
      const value = fieldNamed(row, field);
      if (value === undefined) throw noField(variable.name, row.type, field);
      return value;
    }, this.slot(variable.slot));
  }

  noteStatement(statement: Rel): void {
    if ([...this.used].some((slot) => this.types[slot]?.name === 'array'))
      (this.arrayUses ??= new ArrayUses()).addStatement(statement);
  }

  slot(index: number): Scalar {
    this.used.add(index);
    return { kind: 'parameter', index, type: this.types[index] as SqlType };
  }
}

export function noField(record: string, type: SqlType, field: string): SqlError {
  if (!isAnyRecord(type)) {
    return new SqlError(SQLSTATE.UNDEFINED_COLUMN, `record "${record}" has no field "${field}"`);
  }
  const message = `record "${record}" is not assigned yet`;
  return new SqlError(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, message, {
    detail: 'The tuple structure of a not-yet-assigned record is indeterminate.',
  });
}

interface Variant<T> {
  readonly conflict: Conflict;
  readonly slots: readonly number[];
  readonly types: readonly SqlType[];
  readonly arrayUses: ArrayUses | undefined;
  readonly held: CachedBinding<T>;
}

type Make<T> = (activation: Activation, variables: TrackedVariables) => Steps<CachedBinding<T>>;

export class Site<T> {
  readonly #names: Names;
  readonly #conflict: Conflict;
  readonly #make: Make<T>;
  /** Cached bindings, newest first. */
  #variants: readonly Variant<T>[] = [];
  /** The last result of `get`, so that a loop does not revalidate the binding in every iteration. */
  #last: { readonly typing: object; readonly epoch: number; readonly value: T } | undefined;
  /**
   * The values that `get` has bound, by `Activation.typing`. An instruction runs again after a wait. By then an eviction
   * may have invalidated its new binding, every time if the catalog cache is too small for its descriptors.
   */
  #bound: WeakMap<object, { readonly epoch: number; readonly value: T }> | undefined;

  constructor(names: Names, conflict: Conflict, make: Make<T>) {
    this.#names = names;
    this.#conflict = conflict;
    this.#make = make;
  }

  /** Creates a site for something that needs binding but no plan, such as a simple expression or a type. */
  static of<T>(
    { text, names }: { readonly text: string; readonly names: Names },
    conflict: Conflict,
    bind: (ctx: BindContext, variables: TrackedVariables) => T,
  ): Site<T> {
    return new Site(names, conflict, ({ host }, variables) =>
      host.bind(text, variables, (ctx) => bind(ctx, variables)),
    );
  }

  /**
   * Returns the site's value, binding it first if necessary. Must be called inside an instruction, because it may wait.
   */
  get(activation: Activation): T {
    const { typing, host } = activation;
    const last = this.#last;
    if (last?.typing === typing && last.epoch === host.epoch) return last.value;
    const known = this.#find(activation);
    if (known === undefined && this.#bound?.get(typing)?.epoch !== host.epoch)
      host.waitFor(this.#bindFor(activation));
    const { value } = must(known?.held ?? this.#bound?.get(typing));
    this.#last = { typing, epoch: host.epoch, value };
    return value;
  }

  *#bindFor(activation: Activation): Steps<void> {
    const { typing, host } = activation;
    const value = yield* this.rebind(activation);
    (this.#bound ??= new WeakMap()).set(typing, { epoch: host.epoch, value });
  }

  cached(activation: Activation): T | undefined {
    return this.#find(activation)?.held.value;
  }

  *rebind(activation: Activation): Steps<T> {
    const conflict = this.#conflict ?? activation.host.options.conflict;
    const variables = new TrackedVariables(activation, this.#names, conflict);
    const held = yield* this.#make(activation, variables);
    const { used, types, arrayUses } = variables;
    const variant = { conflict, slots: [...used], types, arrayUses, held };
    this.#variants = [variant, ...this.#variants.slice(0, VARIANTS_MAX.value - 1)];
    return held.value;
  }

  /** Returns the slots of the variables that the site references. Empty if the site has not been bound yet. */
  slotsIn(activation: Activation): readonly number[] {
    return (this.#find(activation) ?? this.#variants[0])?.slots ?? [];
  }

  /** Protects the arrays that the site's statement may keep, or may still read while the routine continues. */
  shareArrays(activation: Activation, isInterleaved: boolean): void {
    const variant = this.#find(activation);
    if (variant === undefined) activation.share();
    for (const slot of variant?.slots ?? []) {
      if (variant?.arrayUses?.readsOnlyParts(slot) !== true) activation.share([slot]);
      else if (isInterleaved) activation.freezeElements(slot);
    }
  }

  #find({ host, types }: Activation): Variant<T> | undefined {
    const conflict = this.#conflict ?? host.options.conflict;
    for (const variant of this.#variants) {
      if (variant.conflict !== conflict) continue;
      if (hasTypes(variant, types) && host.isValid(variant.held)) return variant;
    }
    return undefined;
  }
}

function hasTypes({ slots, types }: Variant<unknown>, now: readonly SqlType[]): boolean {
  for (const slot of slots) if (!isAlike(types[slot], now[slot])) return false;
  return true;
}
