/**
 * Tracks the types of the parameters `$n`. A type is declared by the client, or inferred from the first use that needs
 * one. A parameter that stays untyped becomes `text`, as PostgreSQL does for `SELECT $1`.
 */
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { SqlType } from '../types/sql-type.ts';
import { TEXT, UNKNOWN, withModifier } from '../types/sql-type.ts';
import { formatType } from '../types/type-registry.ts';

export class ParameterTypes {
  readonly #types: (SqlType | undefined)[];
  /** Indexes of the parameters that the statement references. */
  readonly #seen = new Set<number>();

  constructor(declared: readonly (SqlType | undefined)[]) {
    this.#types = [...declared];
  }

  /** Returns the parameter's type so far, or `unknown`, and marks it as referenced. `index` is 0 for `$1`. */
  typeOf(index: number): SqlType {
    this.#seen.add(index);
    while (this.#types.length <= index) this.#types.push(undefined);
    return this.#types[index] ?? UNKNOWN;
  }

  /** Infers a parameter's type from one use. Throws 42P08 if it already has a different type. */
  resolve(index: number, type: SqlType): SqlType {
    const known = this.typeOf(index);
    // An interval keeps its modifier. When the parameter replaces a literal of a cached statement, the interval's
    // fields determine what a bare number means.
    const bare = type.name === 'interval' ? type : withModifier(type, -1);
    if (known.name === 'unknown') {
      this.#types[index] = bare;
      return bare;
    }
    if (known.oid === bare.oid) return known;
    throw new SqlError(
      SQLSTATE.AMBIGUOUS_PARAMETER,
      `inconsistent types deduced for parameter $${index + 1}`,
      { detail: `${formatType(known)} versus ${formatType(bare)}` },
    );
  }

  /**
   * Returns the final types. Throws 42P18 for a parameter that is neither declared nor referenced, such as `$1` if only
   * `$2` is used.
   */
  finish(): SqlType[] {
    return Array.from(this.#types, (type, index) => {
      if (type !== undefined || this.#seen.has(index)) return type ?? TEXT;
      throw new SqlError(
        SQLSTATE.INDETERMINATE_DATATYPE,
        `could not determine data type of parameter $${index + 1}`,
      );
    });
  }
}
