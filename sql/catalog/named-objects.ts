/**
 * Resolves the names in literals of the OID alias types, such as `regtype`, through `CatalogNames`. Values at execution
 * time are resolved in a snapshot of the whole catalog instead (sql/pg-catalog/lookups/object-names.ts).
 */
import { SqlError } from '../errors/sql-error.ts';
import { isExtensionFunction } from '../functions/extension-functions.ts';
import type { Cast, Expr } from '../parser/ast/ast.ts';
import {
  fullName,
  operatorOfText,
  relationOfText,
  signatureOfText,
  simpleNameOfText,
} from '../parser/names/relation-names.ts';
import { parseExpression } from '../parser/parse.ts';
import { quoteIdentifier } from '../parser/print/print.ts';
import { listArray, mapArray } from '../types/arrays/array.ts';
import { decodeArray, encodeArray } from '../types/arrays/array-text.ts';
import type { ArrayValue } from '../types/datum.ts';
import { OID_ALIAS_TYPES } from '../types/modules/oid-aliases.ts';
import { shippedOid } from '../types/search/shipped.ts';
import type { SqlType } from '../types/sql-type.ts';
import {
  REGCLASS,
  REGCOLLATION,
  REGCONFIG,
  REGDICTIONARY,
  REGNAMESPACE,
  REGOPER,
  REGOPERATOR,
  REGPROC,
  REGPROCEDURE,
  REGTYPE,
  typeOid,
} from '../types/sql-type.ts';
import { namedPart, userTypeName } from '../types/user-types.ts';
import type { CatalogNames } from './catalog-names.ts';
import type { ViewUse } from './descriptors.ts';
import { type Namespace, keyName } from './namespaces.ts';
import { type RoutineDescriptor, inputTypes } from './routines/routines.ts';
import { FIRST_OBJECT_ID } from './store/catalog-keys.ts';
import { functionsCalled } from './system/function-rows.ts';
import { isSystemRelation } from './system/system-table.ts';
import { systemCollations } from './types/collations.ts';
import { resolveAnyType, writtenType } from './types/type-names.ts';

interface NamedObject {
  readonly oid: number;
  /** The object's current name. It is qualified unless the object is built in. */
  readonly text: string;
  /** What a definition must record to resolve `text` again. */
  readonly uses: readonly ViewUse[];
}

/** Returns the names in a literal of an OID alias type, or of an array of one. */
export function namesIn(type: SqlType, text: string): ArrayValue {
  return type.element === undefined ? listArray([text]) : decodeArray(text, (name) => name);
}

/** Maps the names in a node such as `'mood'::regtype`. Returns undefined for any other syntax tree node. */
export function mapNamedObjects(
  node: object,
  map: (alias: SqlType, name: string) => string | undefined,
): Cast | undefined {
  const expr = node as Expr;
  if (expr.kind !== 'cast' || expr.operand.kind !== 'string') return undefined;
  const alias = OID_ALIAS_TYPES.find(({ name }) => name === expr.type.name)?.type;
  if (alias === undefined) return undefined;
  const mapped = (name: string): string => map(alias, name) ?? name;
  const { value: text } = expr.operand;
  const value =
    expr.type.arrayDimensions === 0
      ? mapped(text)
      : encodeArray(
          mapArray(decodeArray(text, String), (name) => mapped(name as string)),
          String,
        );
  return { ...expr, operand: { ...expr.operand, value } };
}

/** Returns undefined unless `text` names exactly one object. The lookup at execution time reports the reason. */
export function objectNamed(
  alias: SqlType,
  text: string,
  catalog: CatalogNames,
  relation: CatalogNames['relation'],
): NamedObject | undefined {
  if (/^(\d+|-)$/.test(text)) return undefined;
  try {
    switch (alias.oid) {
      case REGCLASS.oid:
        return relationNamed(text, catalog, relation);
      case REGTYPE.oid:
        return typeNamed(text, catalog);
      case REGPROC.oid:
        return functionNamed({ name: text, types: undefined }, text, catalog);
      case REGPROCEDURE.oid:
        return functionNamed(signatureOfText(text), text, catalog);
      case REGOPER.oid:
      case REGOPERATOR.oid:
        return operatorNamed(text, alias.oid === REGOPERATOR.oid, catalog);
      case REGCOLLATION.oid:
        return collationNamed(text, catalog);
      case REGCONFIG.oid:
      case REGDICTIONARY.oid:
        return searchObjectNamed(alias, text, catalog);
      case REGNAMESPACE.oid:
        return schemaNamed(text, catalog);
      default:
        return undefined;
    }
  } catch (error) {
    if (error instanceof SqlError) return undefined;
    throw error;
  }
}

function userObject(
  namespace: Namespace,
  { id, schema, name }: { readonly id: number; readonly schema: string; readonly name: string },
): NamedObject {
  const use = { relationId: id, schema, name: keyName(namespace, name), columns: [] };
  return { oid: id, text: fullName({ schema, name }), uses: [use] };
}

function relationNamed(
  text: string,
  catalog: CatalogNames,
  relation: CatalogNames['relation'],
): NamedObject | undefined {
  const { schema, name } = relationOfText(text, (each) => catalog.isCurrentDatabase?.(each));
  const found = relation(schema, name);
  if (found !== undefined) {
    if (!isSystemRelation(found)) return userObject('relation', found);
    return {
      oid: found.id,
      text: found.schema === 'pg_catalog' ? text : fullName(found),
      uses: [],
    };
  }
  const index = catalog.index?.(schema, name);
  if (index?.indexOid !== undefined)
    return { oid: index.indexOid, text: fullName(index), uses: [index] };
  const composite = catalog.type(schema, name);
  const made = composite?.fields && userTypeName(composite);
  return made && userObject('type', { ...made, id: made.oid });
}

function typeNamed(text: string, catalog: CatalogNames): NamedObject | undefined {
  const parsed = parseExpression(`NULL::${text}`);
  if (parsed.kind !== 'cast') return undefined;
  const type = resolveAnyType(parsed.type, catalog.type);
  const made = userTypeName(namedPart(type));
  if (made === undefined) return { oid: typeOid(type), text, uses: [] };
  const uses = made.oid < FIRST_OBJECT_ID ? [] : userObject('type', { ...made, id: made.oid }).uses;
  return { oid: typeOid(type), text: writtenType(type), uses };
}

/** Resolves argument types. `NONE` stands for the missing operand of a prefix operator. */
function typesNamed(names: readonly string[], catalog: CatalogNames): NamedObject[] | undefined {
  const types = names.map((name) =>
    /^none$/i.test(name) ? { oid: 0, text: 'NONE', uses: [] } : typeNamed(name, catalog),
  );
  return types.every((type) => type !== undefined) ? types : undefined;
}

function withSignature(found: NamedObject, types: readonly NamedObject[] | undefined): NamedObject {
  if (types === undefined) return found;
  const text = `${found.text}(${types.map((type) => type.text).join()})`;
  return { ...found, text, uses: [...found.uses, ...types.flatMap(({ uses }) => uses)] };
}

function inputOids(routine: RoutineDescriptor): readonly number[] {
  return inputTypes(routine).map(typeOid);
}

/** Returns the only candidate, or the one with these types. A candidate hides later ones with the same types. */
function chosen<T extends { readonly argTypes: readonly number[] }>(
  candidates: readonly T[],
  types: readonly NamedObject[] | undefined,
): T | undefined {
  const byTypes = Map.groupBy(candidates, ({ argTypes }) => argTypes.join());
  if (types !== undefined) return byTypes.get(types.map(({ oid }) => oid).join())?.[0];
  return byTypes.size === 1 ? candidates[0] : undefined;
}

function functionNamed(
  written: { readonly name: string; readonly types: readonly string[] | undefined },
  text: string,
  catalog: CatalogNames,
): NamedObject | undefined {
  const { schema, name } = relationOfText(written.name);
  const types = written.types && typesNamed(written.types, catalog);
  if (written.types !== undefined && types === undefined) return undefined;
  // A user's function may hide the other built-in functions.
  const mayBeBuiltIn = (schema ?? 'pg_catalog') === 'pg_catalog' && !isExtensionFunction(name);
  const builtIn = mayBeBuiltIn
    ? functionsCalled(name).filter(({ isNewer }) => isNewer !== true)
    : [];
  const own = (catalog.routines?.(schema, name) ?? []).map((routine) => ({
    routine,
    argTypes: inputOids(routine),
  }));
  const found = chosen([...builtIn, ...own], types);
  if (found === undefined) return undefined;
  return 'routine' in found
    ? withSignature(userObject('routine', found.routine), types)
    : { oid: found.oid, text, uses: [] };
}

function operatorNamed(
  text: string,
  hasTypes: boolean,
  catalog: CatalogNames,
): NamedObject | undefined {
  const { schema, symbol, types: names } = operatorOfText(text);
  const types = names && typesNamed(names, catalog);
  if (hasTypes ? types === undefined : names !== undefined) return undefined;
  const candidates = (catalog.routines?.(schema, symbol) ?? [])
    .filter(({ word }) => word === 'operator')
    .map((routine) => ({ routine, argTypes: [0, ...inputOids(routine)].slice(-2) }));
  const found = chosen(candidates, types)?.routine;
  if (found === undefined) return undefined;
  const name = `${quoteIdentifier(found.schema)}.${found.name}`;
  return withSignature({ ...userObject('routine', found), text: name }, types);
}

function collationNamed(text: string, catalog: CatalogNames): NamedObject | undefined {
  const { schema, name } = relationOfText(text);
  const builtIn =
    (schema ?? 'pg_catalog') === 'pg_catalog' ? systemCollations().get(name) : undefined;
  if (builtIn !== undefined) return { oid: builtIn.oid, text, uses: [] };
  const made = catalog.collation(schema, name);
  return made && userObject('collation', { ...made, id: made.oid });
}

function searchObjectNamed(
  alias: SqlType,
  text: string,
  catalog: CatalogNames,
): NamedObject | undefined {
  const shipped = shippedOid(alias.oid, text);
  if (shipped !== undefined) return { oid: shipped, text, uses: [] };
  const { schema, name } = relationOfText(text);
  const made =
    alias.oid === REGCONFIG.oid
      ? catalog.configuration?.(schema, name)
      : catalog.dictionary?.(schema, name);
  return made && userObject(made.kind, made);
}

function schemaNamed(text: string, catalog: CatalogNames): NamedObject | undefined {
  const name = simpleNameOfText(text);
  const oid = catalog.schemaOid?.(name);
  if (oid === undefined) return undefined;
  const use = { relationId: oid, schema: name, name: '', columns: [], isSchema: true } as const;
  return { oid, text, uses: [use] };
}
