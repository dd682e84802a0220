/**
 * Name resolution for stored SQL. The result must not depend on the search path or the temporary objects of the session
 * that runs it.
 */
import { parseSearchPath } from '../parser/names/search-path.ts';
import { quoteIdentifier } from '../parser/print/print.ts';
import { typeOid } from '../types/sql-type.ts';
import type { CatalogNames, FindCollation, FindType } from './catalog-names.ts';
import type { Descriptor, RelationDescriptor, ViewUse, ViewUseColumn } from './descriptors.ts';
import { asRelation, collationOfDescriptor, namedIndexes } from './descriptors.ts';
import { keyName } from './namespaces.ts';
import { ownerOf, roleWithOid } from './roles/role-privileges.ts';
import type { RolesDescriptor } from './roles/roles-descriptor.ts';
import type { RoutineDescriptor } from './routines/routines.ts';
import { resolvedBodyOf } from './routines/routines.ts';
import { currentType, typeOfDescriptor } from './types/row-types.ts';
import type { DictionaryDescriptor, FindConfiguration } from './types/search-objects.ts';
import { asConfiguration } from './types/search-objects.ts';
import {
  TEMPORARY_SCHEMA,
  isTemporary,
  isTemporaryId,
  pathOfRoutines,
} from './temporary/temporary-ids.ts';

/**
 * Returns a function that adapts the session's name resolution for a routine's body. Returns undefined if names resolve
 * as in the calling session, as they do for a body given as a string.
 */
export function namesInBody(
  routine: RoutineDescriptor,
): ((today: CatalogNames) => CatalogNames) | undefined {
  const uses = resolvedBodyOf(routine)?.uses;
  if (uses !== undefined) return (today) => new StoredNames(today, uses);
  return routine.standardPath === undefined || isTemporary(routine) ? undefined : withoutTemporary;
}

/**
 * Returns the search path for a standard body whose names were not resolved. `$user` means the routine's owner, and
 * pg_temp comes last.
 */
export function pathOfUnresolved(routine: RoutineDescriptor, roles: RolesDescriptor): string {
  const owner = roleWithOid(roles, ownerOf(routine))?.name ?? '';
  const schemas = pathOfRoutines([...new Set(parseSearchPath(routine.standardPath ?? '', owner))]);
  return [...schemas, TEMPORARY_SCHEMA].map(quoteIdentifier).join(', ');
}

/**
 * Wraps name resolution so that it searches only the permanent schemas of the path. It is for stored SQL whose names
 * were not resolved when it was created.
 */
export function withoutTemporary(today: CatalogNames): CatalogNames {
  const relation: CatalogNames['relation'] = (schema, name) =>
    schema === undefined && today.permanentRelation !== undefined
      ? today.permanentRelation(name)
      : today.relation(schema, name);
  return {
    stored: 'definition',
    relation,
    relationInString: today.permanentRelation && relation,
    type(schema, name) {
      const found = today.type(schema, name);
      const isHidden = schema === undefined && found !== undefined && isTemporaryId(typeOid(found));
      return isHidden ? typeOfDescriptor(relation(schema, name)) : found;
    },
    collation: today.collation,
    searchPath: today.searchPath ?? [],
    overloadsSystem: (name) => today.overloadsSystem?.(name) === true,
    extensionSchema: (name) => today.extensionSchema?.(name),
    configuration: (schema, name) => today.configuration?.(schema, name),
    routines: (schema, name) => today.routines?.(schema, name) ?? [],
    byId: (id) => today.byId(id),
    dependOn: (found) => today.dependOn?.(found),
  };
}

/**
 * Resolves names as they were resolved when a view, policy, trigger condition, standard body or parameter default was
 * created.
 */
export class StoredNames implements CatalogNames {
  readonly stored = 'definition';
  readonly #now: CatalogNames;
  readonly #uses: readonly ViewUse[];

  constructor(now: CatalogNames, uses: readonly ViewUse[]) {
    this.#now = now;
    this.#uses = uses;
  }

  relation(schema: string | undefined, name: string): RelationDescriptor | undefined {
    const use = this.#uses.find((each) => each.schema === schema && each.name === name);
    if (use === undefined) return this.#now.relation(schema, name);
    return asRelation(this.byId(use.relationId));
  }

  /**
   * Falls back to the search path for an unrecorded name, because older versions did not record the relations that
   * strings name.
   */
  relationInString(schema: string | undefined, name: string): RelationDescriptor | undefined {
    const use = this.#uses.find((each) => each.schema === schema && each.name === name);
    const unrecorded = (): RelationDescriptor | undefined =>
      schema === undefined ? this.permanentRelation(name) : undefined;
    if (use?.indexOid !== undefined) return undefined;
    const found = use === undefined ? unrecorded() : asRelation(this.byId(use.relationId));
    if (found !== undefined) this.dependOn(found);
    return found;
  }

  permanentRelation(name: string): RelationDescriptor | undefined {
    return this.#now.permanentRelation?.(name);
  }

  readonly type: FindType = (schema, name) => {
    const key = keyName('type', name);
    const use = this.#uses.find((each) => each.schema === schema && each.name === key);
    if (use !== undefined) {
      return this.#now.embeddedType?.(use.relationId) ?? currentType(this, use.relationId);
    }
    const isOfSystem = schema === 'pg_catalog' || schema === 'information_schema';
    return isOfSystem ? this.#now.type(schema, name) : undefined;
  };

  dependOn(found: Descriptor): void {
    this.#now.dependOn?.(found);
  }

  readonly configuration: FindConfiguration = (schema, name) => {
    const key = keyName('text search configuration', name);
    const use = this.#uses.find((each) => each.schema === schema && each.name === key);
    const found = asConfiguration(use && this.byId(use.relationId));
    if (found !== undefined) this.dependOn(found);
    return found;
  };

  dictionary(schema: string | undefined, name: string): DictionaryDescriptor | undefined {
    const key = keyName('text search dictionary', name);
    const use = this.#uses.find((each) => each.schema === schema && each.name === key);
    const found = use && this.byId(use.relationId);
    return found?.kind === 'text search dictionary' ? found : undefined;
  }

  index(schema: string | undefined, name: string): ViewUse | undefined {
    const use = this.#uses.find((each) => each.schema === schema && each.name === name);
    const table = use && this.byId(use.relationId);
    if (use === undefined || table?.kind !== 'table') return undefined;
    const index = namedIndexes(table).find(({ oid }) => oid === use.indexOid);
    return index && { ...use, schema: table.schema, name: index.name };
  }

  schemaOid(name: string): number | undefined {
    return this.#uses.find(({ isSchema, schema }) => isSchema && schema === name)?.relationId;
  }

  readonly collation: FindCollation = (schema, name) => {
    const key = keyName('collation', name);
    const use = this.#uses.find((each) => each.schema === schema && each.name === key);
    const found = use === undefined ? undefined : this.byId(use.relationId);
    return found?.kind === 'collation' ? collationOfDescriptor(found) : undefined;
  };

  routines(schema: string | undefined, name: string): readonly RoutineDescriptor[] {
    const key = keyName('routine', name);
    return this.#uses.flatMap((use) => {
      const isNamed = use.name === key && use.schema === (schema ?? use.schema);
      const found = isNamed ? this.byId(use.relationId) : undefined;
      // The text qualifies every name, except for operators in constructs such as ANY.
      if (found?.kind !== 'routine' || (schema === undefined && found.word !== 'operator'))
        return [];
      this.#now.dependOn?.(found);
      return found;
    });
  }

  byId(id: number): Descriptor | undefined {
    return this.#now.byId(id);
  }

  columnsAtDefinition({ id }: RelationDescriptor): readonly ViewUseColumn[] | undefined {
    return this.#uses.find((use) => use.relationId === id)?.columns;
  }
}
