/** Finds the additions in the structure of a descriptor: its fields, types and settings. */
import type { Descriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { additionOf, fieldAdditions, visitObjects } from '../../catalog/releases/additions.ts';
import type { RoleSettings } from '../../catalog/roles/roles-descriptor.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { functionWithOid } from '../../catalog/system/function-rows.ts';
import type { Addition } from '../../errors/upgraded.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { hasTypeDefinition } from '../../types/sql-type.ts';
import { catalogNameOf, typeOfOid } from '../../types/type-registry.ts';
import { overloadAddition } from './expression-additions.ts';

type Found = (Addition | undefined)[];

export function descriptorAdditions(descriptor: Descriptor): Addition[] {
  const found = ofKind(descriptor);
  visitObjects(descriptor, (node, holder) => {
    found.push(...fieldAdditions('field', node, holder));
    if ('oid' in node && 'modifier' in node) found.push(ofType(node as SqlType));
    else if ('isOfDatabase' in node) found.push(...(node as RoleSettings).values.map(ofSetting));
  });
  return found.filter((each) => each !== undefined);
}

function ofKind(descriptor: Descriptor): Found {
  switch (descriptor.kind) {
    case 'table':
      return ofTable(descriptor);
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
    const types = builtIn?.argTypes.flatMap((oid) => typeOfOid(oid) ?? []) ?? [];
    return builtIn && overloadAddition('function', builtIn.name, types);
  });
  return [...callees, ...settings.map(([name]) => additionOf('setting', name))];
}

function ofTable({ parameters = {} }: TableDescriptor): Found {
  // A storage parameter with the name of a setting was added together with it.
  return Object.keys(parameters).map(ofSetting);
}
