/**
 * Literals that name catalog objects, such as `'mood'::regtype` and `'{f,g}'::regproc[]`. A stored definition resolves
 * them when it is created, like its other names. It stores the qualified name and records the object as a use. The
 * literal then follows a rename, and keeps its object from being dropped.
 */
import type { Scalar } from '../../algebra/scalar.ts';
import type { CatalogNames } from '../../catalog/catalog-names.ts';
import { namesIn, objectNamed } from '../../catalog/named-objects.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { mapArray } from '../../types/arrays/array.ts';
import { encodeArray } from '../../types/arrays/array-text.ts';
import type { Cast } from '../../types/casts/casts.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import { REGCONFIG, REGDICTIONARY, UNKNOWN } from '../../types/sql-type.ts';
import type { BindContext } from '../bind-context.ts';

/** Resolves a literal of an OID alias type, or of an array of one, that `cast` would read.
 * Returns undefined if that is left to execution. */
export function objectsOfLiteral(
  ctx: BindContext,
  cast: Cast,
  text: string,
  position: number,
): Scalar | undefined {
  const { catalog, notes } = ctx;
  const { to: type } = cast;
  const alias = type.element ?? type;
  if ((notes ?? catalog.relationInString) === undefined) return undefined;
  const written = ctx.at(position, () => namesIn(type, text));
  const relation: CatalogNames['relation'] = (...name) =>
    notes === undefined ? catalog.relationInString?.(...name) : catalog.relation(...name);
  const found = new Map(
    written.elements.flatMap((name) =>
      name === null ? [] : [[name, objectNamed(alias, name as string, catalog, relation)] as const],
    ),
  );
  const map = (part: 'oid' | 'text'): ArrayValue =>
    mapArray(written, (name) => found.get(name as string)?.[part] ?? name);
  const print = (values: ArrayValue): string =>
    type === alias ? values.elements.map(String).join() : encodeArray(values, String);
  const objects = [...found.values()];
  const uses = objects.flatMap((each) => each?.uses ?? []);
  const qualified = print(map('text'));
  if (uses.length > 0 || qualified !== print(written))
    notes?.objects(position, type, qualified, uses);
  if (objects.includes(undefined)) {
    if (catalog.hasNoNames !== true) return undefined;
    // This abandons the attempt to inline a function, whose own names must resolve the literal.
    throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `object "${text}" does not exist`);
  }
  const oids = map('oid');
  // Text search functions need the catalog for such a value, and so must not be folded.
  if (alias.oid === REGCONFIG.oid || alias.oid === REGDICTIONARY.oid)
    return {
      kind: 'cast',
      type,
      cast,
      operand: { kind: 'constant', type: UNKNOWN, value: print(oids) },
    };
  const value: Datum = type === alias ? (oids.elements[0] ?? null) : oids;
  return { kind: 'constant', type, value };
}
