/** Finds the additions in the structure of a descriptor: its fields, types, settings and values. */
import type { Descriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import type { Bound, PartitionKey } from '../../catalog/partitions/inheritance.ts';
import { decodeBoundValue, typesOfKey } from '../../catalog/partitions/partition-map.ts';
import { addedValueFinder } from '../../catalog/releases/added-values.ts';
import { additionOf, fieldAdditions, visitObjects } from '../../catalog/releases/additions.ts';
import type { RoleSettings } from '../../catalog/roles/roles-descriptor.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { functionWithOid } from '../../catalog/system/function-rows.ts';
import type { Addition } from '../../errors/upgraded.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { hasTypeDefinition } from '../../types/sql-type.ts';
import { catalogNameOf, typeOfOid } from '../../types/type-registry.ts';
import { namedCallAddition, overloadAddition } from './built-in-additions.ts';

type Found = (Addition | undefined)[];

export function descriptorAdditions(descriptor: Descriptor, clusterVersion: number): Addition[] {
  const found = ofKind(descriptor, clusterVersion);
  visitObjects(descriptor, (node, holder) => {
    found.push(...fieldAdditions('field', node, holder));
    if ('oid' in node && 'modifier' in node) found.push(ofType(node as SqlType));
    else if ('isOfDatabase' in node) found.push(...(node as RoleSettings).values.map(ofSetting));
  });
  return found.filter((each) => each !== undefined);
}

function ofKind(descriptor: Descriptor, clusterVersion: number): Found {
  switch (descriptor.kind) {
    case 'table':
      return ofTable(descriptor, clusterVersion);
    case 'routine':
      return ofRoutine(descriptor);
    default:
      return [];
  }
}

function ofType(type: SqlType): Addition | undefined {
  return hasTypeDefinition(type) ? undefined : additionOf('type', catalogNameOf(type));
}

/** `setting` has the form `name=value`. */
function ofSetting(setting: string): Addition | undefined {
  return additionOf('setting', setting.replace(/=.*/s, ''));
}

function ofRoutine({ settings, aggregate, operator, cast }: RoutineDescriptor): Found {
  const callees = [aggregate?.step, aggregate?.final, operator, cast?.by].map((callee) => {
    const builtIn = callee?.name === undefined ? undefined : functionWithOid(callee.oid);
    if (builtIn === undefined) return undefined;
    const types = builtIn.argTypes.flatMap((oid) => typeOfOid(oid) ?? []);
    return (
      namedCallAddition(builtIn.name, builtIn.argTypes.length) ??
      overloadAddition('function', builtIn.name, types)
    );
  });
  return [...callees, ...settings.map(([name]) => additionOf('setting', name))];
}

function ofTable(table: TableDescriptor, clusterVersion: number): Found {
  const { columns, family } = table;
  const ofBound = (key: PartitionKey | undefined, bound: Bound | undefined): Found => {
    if (key === undefined || bound === undefined) return [];
    return typesOfKey(table, key).flatMap((type, i) => {
      const find = addedValueFinder(type, clusterVersion);
      return find ? valuesOf(bound, i).map((each) => find(decodeBoundValue(type, each))) : [];
    });
  };
  return [
    ...columns.map(({ type, missing }) => addedValueFinder(type, clusterVersion)?.(missing)),
    ...(family?.children ?? []).flatMap(({ bound }) => ofBound(family?.key, bound)),
    // A storage parameter with the name of a setting was added together with it.
    ...Object.keys(table.parameters ?? {}).map(ofSetting),
  ];
}

/** Returns the encoded values that a bound has for one column of the key. */
function valuesOf(bound: Bound, column: number): readonly string[] {
  if (bound.kind === 'list') return bound.values;
  const ends = bound.kind === 'range' ? [bound.from[column], bound.to[column]] : [];
  return ends.flatMap((end) => (typeof end === 'object' ? end.value : []));
}
