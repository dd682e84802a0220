/** Finds outdated copies of types, functions, collations and relation names in a descriptor. */
import { must } from '../../base/assert.ts';
import { descriptorOf } from '../catalog/routines/called-routines.ts';
import { FIRST_OBJECT_ID } from '../catalog/store/catalog-keys.ts';
import type { Descriptor } from '../catalog/descriptors.ts';
import { typesEmbeddedIn } from '../catalog/types/embedded-types.ts';
import { mayNameRelations } from '../catalog/named-relations.ts';
import type { RoutineDescriptor } from '../catalog/routines/routines.ts';
import { typeOfDescriptor } from '../catalog/types/row-types.ts';
import { relationOfText } from '../parser/names/relation-names.ts';
import type { SqlType } from '../types/sql-type.ts';
import { typeOid } from '../types/sql-type.ts';
import { isType, partsOf, userTypeName } from '../types/user-types.ts';
import type { CheckedCatalog } from '../ddl/object-kind.ts';

export function* staleCopies(holder: Descriptor, { byId }: CheckedCatalog): Iterable<string> {
  // The loop also visits the types that it appends.
  const types = [...typesEmbeddedIn(holder)];
  for (const type of types) {
    if (!isType(type)) {
      const copy = descriptorOf(type);
      const now = byId(copy.id);
      if (now?.kind !== 'routine' || routineSummary(now) !== routineSummary(copy))
        yield `has an outdated copy of function ${copy.name}`;
      continue;
    }
    const { oid = 0, name } = userTypeName(type) ?? {};
    const now = typeOfDescriptor(byId(oid));
    if (oid >= FIRST_OBJECT_ID && (now === undefined || typeSummary(now) !== typeSummary(type)))
      yield `has an outdated copy of type ${name}`;
    const { collation } = type;
    if (collation !== undefined && collation.oid >= FIRST_OBJECT_ID) {
      const { schema, name: called } = byId(collation.oid) ?? {};
      if (schema !== collation.schema || called !== collation.name)
        yield `has an outdated copy of collation ${collation.name}`;
    }
    types.push(...partsOf(type));
  }
  const named = mayNameRelations(holder) ? holder.namedRelations : undefined;
  for (const { text, relationId } of named ?? []) {
    const now = byId(relationId);
    if (now !== undefined && now.name !== relationOfText(text).name)
      yield `names relation ${now.name} as ${text}`;
  }
}

function routineSummary({ schema, name, body, isStrict, volatility }: RoutineDescriptor): string {
  return JSON.stringify([schema, name, body, isStrict, volatility]);
}

/** Describes one level of a type. Its component types appear only as OIDs. */
function typeSummary(type: SqlType): string {
  const { domain, enumeration, fields } = type;
  const { schema, name } = must(userTypeName(type));
  const definition =
    domain === undefined
      ? [enumeration?.labels, fields?.map((field) => [field.id, field.name, typeOid(field.type)])]
      : [
          domain.isNotNull,
          domain.defaultSql,
          domain.checks.map((check) => [check.name, check.sql]),
        ];
  return JSON.stringify([schema, name, definition]);
}
