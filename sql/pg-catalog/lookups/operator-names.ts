/**
 * Converts between OIDs and names for `regoper` and `regoperator`. Only user-defined operators are covered, because
 * most built-in operators have no OIDs. Those of exclusion constraints have one, and can be printed.
 */
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { inputTypes } from '../../catalog/routines/routines.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import { operatorOfText } from '../../parser/names/relation-names.ts';
import type { ObjectNames } from '../../types/format-context.ts';
import { REGTYPE, typeOid } from '../../types/sql-type.ts';
import type { Naming } from './object-names.ts';
import { usedExclusionOperators } from '../rows/exclusion-operators.ts';
import type { SchemaSnapshot } from '../schema-snapshot.ts';

export class OperatorNames {
  readonly #schema: SchemaSnapshot;
  readonly #path: readonly string[];
  readonly #names: ObjectNames;
  #builtIn: ReturnType<typeof usedExclusionOperators> | undefined;

  constructor(schema: SchemaSnapshot, path: readonly string[], names: ObjectNames) {
    this.#schema = schema;
    this.#path = path;
    this.#names = names;
  }

  isVisible(oid: number): boolean | null {
    const found = this.#withOid(oid);
    if (found === undefined) return this.#builtInName(oid, false) === undefined ? null : true;
    return this.#candidates(this.#path, found.name).includes(found);
  }

  naming(hasTypes: boolean): Naming {
    return {
      nameOf: (oid) => {
        const found = this.#withOid(oid);
        if (found === undefined) return this.#builtInName(oid, hasTypes);
        const near = this.#candidates(this.#path, found.name);
        const isPlain = near.includes(found) && (hasTypes || near.length === 1);
        const name = isPlain ? found.name : `${quoteIdentifier(found.schema)}.${found.name}`;
        const types = operandsOf(found).map((type) =>
          type === 0 ? 'NONE' : this.#names.nameOf(REGTYPE.oid, type),
        );
        return hasTypes ? `${name}(${types.join()})` : name;
      },
      oidOf: (text) => this.#find(text, hasTypes),
      missing: (text) =>
        new SqlError(SQLSTATE.UNDEFINED_FUNCTION, `operator does not exist: ${text}`),
    };
  }

  /** PostgreSQL qualifies a symbol without operand types if it is overloaded, as all of these are. */
  #builtInName(oid: number, hasTypes: boolean): string | undefined {
    const found = (this.#builtIn ??= usedExclusionOperators(this.#schema)).get(oid);
    if (found === undefined) return undefined;
    const types = [found.oprleft, found.oprright].map((type) =>
      this.#names.nameOf(REGTYPE.oid, type),
    );
    return hasTypes ? `${found.oprname}(${types.join()})` : `pg_catalog.${found.oprname}`;
  }

  #find(text: string, hasTypes: boolean): number | undefined {
    const { schema, symbol, types: list } = operatorOfText(text);
    if (hasTypes !== (list !== undefined)) return undefined;
    const all = this.#candidates(schema === undefined ? this.#path : [schema], symbol);
    if (all.length === 0) return undefined;
    const types = list?.map((each) =>
      /^none$/i.test(each) ? 0 : this.#names.oidOf(REGTYPE.oid, each),
    );
    if (types !== undefined)
      return all.find((each) => operandsOf(each).join() === types.join())?.id;
    if (all.length === 1) return all[0]?.id;
    throw new SqlError(SQLSTATE.AMBIGUOUS_FUNCTION, `more than one operator named ${text}`);
  }

  #withOid(oid: number): RoutineDescriptor | undefined {
    const found = this.#schema.descriptor(oid);
    return found?.kind === 'routine' && found.word === 'operator' ? found : undefined;
  }

  /**
   * Returns the operators with this symbol in the given schemas. An operator hides those with the same operand types in
   * later schemas.
   */
  #candidates(schemas: readonly string[], symbol: string): RoutineDescriptor[] {
    const named = this.#schema.routines.filter(
      ({ word, name }) => word === 'operator' && name === symbol,
    );
    const inOrder = schemas.flatMap((home) => named.filter(({ schema }) => schema === home));
    return [
      ...new Map(inOrder.toReversed().map((each) => [operandsOf(each).join(), each])).values(),
    ];
  }
}

/** Returns the OIDs of the left and right operand types. The left one is 0 for a prefix operator. */
function operandsOf(operator: RoutineDescriptor): readonly number[] {
  return [0, ...inputTypes(operator).map(typeOid)].slice(-2);
}
