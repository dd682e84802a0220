/** User-defined types as catalog objects, and the row types and array types that come with other objects. */
import { assert } from '../../../base/assert.ts';
import { addressAt, addressOf, dependency } from '../../catalog/dependencies.ts';
import type { TypeDescriptor } from '../../catalog/descriptors.ts';
import { typeOf } from '../../catalog/descriptors.ts';
import { CLASS } from '../../catalog/system/oids.ts';
import { typeOrArray } from '../../catalog/types/row-types.ts';
import type { DescriptorKind, ObjectKind } from '../../ddl/object-kind.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { notSupported } from '../../errors/sql-error.ts';
import { typeOidsOf } from '../../extensions/all-extensions.ts';
import { ENUM_ARRAY_OID_OFFSET, isFixedOid } from '../../types/enumeration.ts';
import type { RangeTypeName, SqlType } from '../../types/sql-type.ts';
import {
  descriptorOperations,
  noComment,
  noDependencies,
  nothing,
  checkOwnerUnlessReassigned,
} from '../common-operations.ts';
import {
  ofTypeDefinition,
  onDeclaredType,
  onFieldsOfDefault,
  onFieldsOfDomainCheck,
  onNamedRelations,
  onEmbedded,
  onExtension,
} from '../references.ts';
import { remapDomain, remapFields, remapUses, remapLabels } from '../remap.ts';
import { requireFreeTypeName } from './user-types.ts';
import { propagateTypeChange } from './type-propagation.ts';

function describeType(editor: SchemaEditor, type: SqlType): string {
  return `type ${editor.typeDisplayName(type)}`;
}

export const TYPE_KIND: DescriptorKind<TypeDescriptor> = {
  ...descriptorOperations('type'),
  describe: (editor, type) => describeType(editor, typeOf(type)),
  checkAlter: nothing,
  checkOwner: checkOwnerUnlessReassigned,
  afterWrite: propagateTypeChange,

  references(type) {
    const { id, domain, attributes = [], ranges, namedRelations } = type;
    const own = addressOf(type);
    const edges = [
      ...ofTypeDefinition(type),
      ...onExtension(type),
      ...attributes.flatMap((each) => onDeclaredType(addressAt('column', id, each.id), each.type)),
    ];
    if (ranges?.multirange.oid === id)
      edges.push(dependency(own, addressAt('type', ranges.range.oid), 'internal'));
    if (domain === undefined) return edges;
    const ofChecks = domain.checks.flatMap((each) => {
      const { oid, sql, types } = each;
      const check = addressAt('constraint', id, oid);
      return [
        dependency(check, own, 'auto'),
        ...onEmbedded(check, sql, types),
        ...onFieldsOfDomainCheck(check, domain.base, each),
        ...onNamedRelations(check, sql, namedRelations),
      ];
    });
    return [
      ...edges,
      ...onDeclaredType(own, domain.base),
      ...onEmbedded(own, domain.defaultSql, domain.defaultTypes),
      ...onFieldsOfDefault(own, domain),
      ...onNamedRelations(own, domain.defaultSql, namedRelations),
      ...ofChecks,
    ];
  },

  /** The type of an extension has a fixed id, and does not record the OID of the extension. */
  *impliedDependencies({ catalog }, type) {
    return (isFixedOid(type.id) ? yield* catalog.entries.extensions() : [])
      .filter(({ name }) => typeOidsOf(name).includes(type.id))
      .map(({ oid }) => dependency(addressOf(type), addressAt('extension', oid), 'extension'));
  },

  *checkMove(editor, type, { schema, name }) {
    if (schema === type.schema && (isFixedOid(type.id) || type.ranges !== undefined))
      throw notSupported(`renaming type ${type.name} is not supported`);
    yield* requireFreeTypeName(editor, schema, name);
    if (type.attributes !== undefined) yield* editor.requireFreeName(schema, name);
  },

  /** A range type and its multirange type move separately, and each records the schema of both. */
  *replace(editor, before, after) {
    const { id, schema, ranges: had } = after;
    if (had === undefined || schema === before.schema) return yield* editor.write(after);
    const other = yield* editor.descriptor(
      id === had.range.oid ? had.multirange.oid : had.range.oid,
    );
    assert(other?.kind === 'type', 'a range type has a multirange type');
    const placed = (type: RangeTypeName): RangeTypeName => ({
      ...type,
      schema: type.oid === id ? schema : other.schema,
    });
    const ranges = { ...had, range: placed(had.range), multirange: placed(had.multirange) };
    yield* editor.write({ ...after, ranges });
    yield* editor.write({ ...other, ranges, version: other.version + 1 });
  },

  remap(type, ids) {
    const { domain, attributes, ranges, namedRelations } = type;
    return {
      ...remapLabels(type, ids),
      id: ids(type.id),
      extensionOid: type.extensionOid && ids(type.extensionOid),
      domain: domain && remapDomain(domain, ids),
      attributes: attributes && remapFields(attributes, ids),
      ranges: ranges && {
        ...ranges,
        range: { ...ranges.range, oid: ids(ranges.range.oid) },
        multirange: { ...ranges.multirange, oid: ids(ranges.multirange.oid) },
      },
      namedRelations: namedRelations && remapUses(namedRelations, ids),
    };
  },
};

/** Returns the kind of a type that exists as long as a descriptor does. `oidOf` maps the descriptor's id to its OID. */
function derivedTypeKind(oidOf: (id: number) => number): ObjectKind<SqlType> {
  return {
    *find(source, { id }) {
      return typeOrArray(yield* source.descriptor(id), oidOf(id));
    },
    catalogAddress: ({ id }) => [CLASS.type, oidOf(id)],
    describe: describeType,
    impliedDependencies: noDependencies,
    drop: nothing,
    setComment: noComment,
  };
}

export const ROW_TYPE_KIND = derivedTypeKind((id) => id);
export const ARRAY_TYPE_KIND: ObjectKind<SqlType> = {
  ...derivedTypeKind((id) => ENUM_ARRAY_OID_OFFSET + id),
  isCreatedFirst: true,
};
