/**
 * Views as catalog objects. As in PostgreSQL, the query of a view or materialized view is a part of its own, the rule
 * `_RETURN`.
 */
import { wait } from '../../../base/steps.ts';
import type { Dependency } from '../../catalog/dependencies.ts';
import { addressAt, addressOf, dependency } from '../../catalog/dependencies.ts';
import type { TableDescriptor, ViewDescriptor } from '../../catalog/descriptors.ts';
import { keepsQueryResults } from '../../catalog/store/query-effects.ts';
import { CLASS } from '../../catalog/system/oids.ts';
import { definitionOf } from '../../catalog/tables/table-kinds.ts';
import type { DescriptorKind, ObjectKind } from '../../ddl/object-kind.ts';
import type { Part } from '../common-operations.ts';
import {
  describeDescriptor,
  descriptorOperations,
  noComment,
  nothing,
  partOperations,
  requireFreeRelationPlace,
  checkOwnerUnlessReassigned,
  replaceRelation,
} from '../common-operations.ts';
import {
  ofTypeDefinition,
  onDeclaredType,
  onExtension,
  onNamedRelations,
  onUses,
} from '../references.ts';
import { remapFields, remapUses } from '../remap.ts';
import { remapTriggers, triggerReferences } from '../trigger/kind.ts';
import { propagateTypeChange } from '../type/type-propagation.ts';

export const VIEW_KIND: DescriptorKind<ViewDescriptor> = {
  ...descriptorOperations('view'),
  checkMove: requireFreeRelationPlace,
  checkOwner: checkOwnerUnlessReassigned,
  replace: replaceRelation,
  beforeWrite: (_editor, before, view) =>
    wait({ descriptor: view, keepsReads: before !== undefined && keepsQueryResults(before, view) }),
  afterWrite: propagateTypeChange,

  references(view) {
    const { id } = view;
    const ofColumns = view.columns.flatMap(({ type, defaultSql, defaultOid }, i) => {
      const column = addressAt('column', id, i + 1);
      const value = addressAt('default', id, defaultOid);
      return [
        ...onDeclaredType(column, type),
        ...(defaultSql === undefined ? [] : [dependency(value, column, 'auto')]),
        ...onNamedRelations(value, defaultSql, view.namedRelations),
      ];
    });
    return [
      ...ofTypeDefinition(view),
      ...ruleReferences(view),
      ...ofColumns,
      ...triggerReferences(view),
      ...onExtension(view),
    ];
  },

  remap: (view, ids) => ({
    ...view,
    id: ids(view.id),
    ruleOid: view.ruleOid && ids(view.ruleOid),
    extensionOid: view.extensionOid && ids(view.extensionOid),
    columns: remapFields(view.columns, ids).map((column) => {
      return { ...column, defaultOid: column.defaultOid && ids(column.defaultOid) };
    }),
    uses: view.uses && remapUses(view.uses, ids),
    triggers: remapTriggers(view, ids),
    namedRelations: view.namedRelations && remapUses(view.namedRelations, ids),
  }),
};

export const RULE_KIND: ObjectKind<Part<{ readonly oid: number | undefined }>> = {
  ...partOperations(CLASS.rule, (holder) => [{ oid: definitionOf(holder)?.ruleOid }]),
  describe: (editor, { holder }) => `rule _RETURN on ${describeDescriptor(editor, holder)}`,
  drop: nothing,
  setComment: noComment,
};

export function ruleReferences(relation: TableDescriptor | ViewDescriptor): Dependency[] {
  const view = definitionOf(relation);
  if (view === undefined) return [];
  const rule = addressAt('rule', view.id, view.ruleOid);
  return [
    dependency(rule, addressOf(view), 'internal'),
    dependency(rule, addressOf(view)),
    ...onUses(rule, view.uses),
  ];
}
