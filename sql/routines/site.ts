/**
 * A place in a routine whose names are bound when it first runs: an expression, a statement, a type. What was made of it
 * is kept for all sessions, as long as the catalog is the same and the variables that it names have the same types.
 */
import type { Steps } from '../../src/base/steps.ts';
import type { Scalar } from '../algebra/scalar.ts';
import type { BindContext } from '../binder/bind-context.ts';
import { fieldNamed } from '../binder/rows.ts';
import type { Variables } from '../binder/variables.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Names } from '../parser/plpgsql/names.ts';
import { findVariable } from '../parser/plpgsql/names.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { Activation } from './activation.ts';
import { isAlike, isAnyRecord } from './conversions.ts';
import type { Held } from './host.ts';
import { ROWS_OF } from '../binder/variables.ts';
import { must } from '../../src/base/assert.ts';

/** For other search paths, users, or types of records. */
const VARIANTS_MAX = 8;

/** Undefined: as the session says. */
export type Conflict = Variables['conflict'] | undefined;

/** The variables of an activation at one moment. They note which of them are named. */
export class SeenVariables implements Variables {
  readonly types: readonly SqlType[];
  readonly conflict: Variables['conflict'];
  readonly namesIn: Variables['namesIn'];
  readonly used = new Set<number>();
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
    if (first.startsWith(ROWS_OF)) {
      const slot = this.#tables?.get(first.slice(ROWS_OF.length));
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
  readonly held: Held<T>;
}

type Make<T> = (activation: Activation, variables: SeenVariables) => Steps<Held<T>>;

export class Site<T> {
  readonly #names: Names;
  readonly #conflict: Conflict;
  readonly #make: Make<T>;
  /** The newest first. */
  #variants: readonly Variant<T>[] = [];
  /** So that a loop does not ask again and again. */
  #last: { readonly typing: object; readonly epoch: number; readonly value: T } | undefined;

  constructor(names: Names, conflict: Conflict, make: Make<T>) {
    this.#names = names;
    this.#conflict = conflict;
    this.#make = make;
  }

  /** Of what is bound, and not planned. */
  static of<T>(
    { text, names }: { readonly text: string; readonly names: Names },
    conflict: Conflict,
    bind: (ctx: BindContext, variables: SeenVariables) => T,
  ): Site<T> {
    return new Site(names, conflict, ({ host }, variables) =>
      host.bind(text, variables, (ctx) => bind(ctx, variables)),
    );
  }

  /** Within an instruction. */
  get(activation: Activation): T {
    const { typing, host } = activation;
    const last = this.#last;
    if (last?.typing === typing && last.epoch === host.epoch) return last.value;
    const known = this.#find(activation);
    if (known === undefined) host.waitFor(this.anew(activation));
    const { value } = must(known ?? this.#variants[0]).held;
    this.#last = { typing, epoch: host.epoch, value };
    return value;
  }

  *found(activation: Activation): Steps<T> {
    return this.#find(activation)?.held.value ?? (yield* this.anew(activation));
  }

  *anew(activation: Activation): Steps<T> {
    const conflict = this.#conflict ?? activation.host.options.conflict;
    const variables = new SeenVariables(activation, this.#names, conflict);
    const held = yield* this.#make(activation, variables);
    const variant = { conflict, slots: [...variables.used], types: variables.types, held };
    this.#variants = [variant, ...this.#variants.slice(0, VARIANTS_MAX - 1)];
    return held.value;
  }

  /** Those of the variables that it names, once it has run. */
  slotsIn(activation: Activation): readonly number[] {
    return this.#find(activation)?.slots ?? [];
  }

  #find({ host, types }: Activation): Variant<T> | undefined {
    const conflict = this.#conflict ?? host.options.conflict;
    for (const variant of this.#variants) {
      if (variant.conflict !== conflict) continue;
      if (hasTypes(variant, types) && host.holds(variant.held)) return variant;
    }
    return undefined;
  }
}

function hasTypes({ slots, types }: Variant<unknown>, now: readonly SqlType[]): boolean {
  for (const slot of slots) if (!isAlike(types[slot], now[slot])) return false;
  return true;
}
