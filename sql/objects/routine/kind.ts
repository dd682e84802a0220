/** Functions, procedures, aggregates, operators and casts as catalog objects. */
import { addressAt, addressOf, dependency } from '../../catalog/dependencies.ts';
import { calleeIds } from '../../catalog/routines/derived-routines.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { routineSignature, usesOfRoutine } from '../../catalog/routines/routines.ts';
import { typeOrArray } from '../../catalog/types/row-types.ts';
import { typeOid } from '../../types/sql-type.ts';
import { namedPart, userTypeName } from '../../types/user-types.ts';
import type { DescriptorKind } from '../../ddl/object-kind.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { copyPrivilegesToBuiltIn } from '../extension/built-in-members.ts';
import { isBuiltInMember } from '../../extensions/all-extensions.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import {
  describeRoutine,
  findSameSignature,
  removeRoutine,
  replaceRoutine,
} from './stored-routines.ts';
import { descriptorOperations, checkUsualOwner } from '../common-operations.ts';
import { onExtension, onTypes, onUses } from '../references.ts';
import { remapRoutine } from '../remap.ts';
import { ownerAndPrivileges } from '../role-references.ts';
import { withMembership } from '../extension/members.ts';

export const ROUTINE_KIND: DescriptorKind<RoutineDescriptor> = {
  ...descriptorOperations('routine'),

  /** A routine stores its parameter types as they were at its creation. Messages need their current names. */
  *find(source, { id }) {
    const routine = yield* source.descriptor(id);
    if (routine?.kind !== 'routine') return undefined;
    const parameters = [];
    for (const parameter of routine.parameters) {
      const named = userTypeName(namedPart(parameter.type));
      const now = named && (yield* source.descriptor(named.oid));
      const isRenamed =
        now !== undefined && (now.name !== named?.name || now.schema !== named.schema);
      const type = isRenamed ? typeOrArray(now, typeOid(parameter.type)) : undefined;
      parameters.push(type === undefined ? parameter : { ...parameter, type });
    }
    return parameters.every((each, i) => each === routine.parameters[i])
      ? routine
      : { ...routine, parameters };
  },

  describe: describeRoutine,
  *drop(editor, routine) {
    yield* copyPrivilegesToBuiltIn(editor, routine);
    yield* removeRoutine(editor, routine);
  },
  remap: remapRoutine,
  // In PostgreSQL, a cast has no owner.
  roleReferences: (routine) => (routine.word === 'cast' ? [] : ownerAndPrivileges(routine)),

  references(routine) {
    const { id, result, aggregate, parameters } = routine;
    const own = addressOf(routine);
    return [
      ...onTypes(own, [
        result,
        aggregate?.stateType ?? result,
        ...parameters.map(({ type }) => type),
      ]),
      ...calleeIds(routine).map((callee) => dependency(own, addressAt('routine', callee))),
      ...onExtension(routine),
      ...onUses(
        own,
        usesOfRoutine(routine).filter(({ relationId }) => relationId !== id),
      ),
    ];
  },

  *beforeWrite(editor, before, routine) {
    if (before !== undefined) yield* copyPrivilegesToBuiltIn(editor, before, routine);
    return { descriptor: withMembership(editor, before, routine) };
  },

  *checkOwner(editor, routine, owner, form) {
    if (routine.word !== 'cast' || form !== 'reassign')
      yield* checkUsualOwner(editor, routine, owner);
  },

  *checkMove(editor, routine, to) {
    if (to.name !== routine.name && isBuiltInMember(routine))
      throw notSupported(`renaming function ${routine.name} of an extension is not supported`);
    const after = { ...routine, ...to };
    if ((yield* findSameSignature(editor, after)) === undefined) return;
    const signature = routineSignature(after).replaceAll(',', ', ');
    const message = `function ${signature} already exists in schema "${after.schema}"`;
    throw new SqlError(SQLSTATE.DUPLICATE_FUNCTION, message);
  },

  *replace(editor, before, after) {
    yield* replaceRoutine(editor, before, after);
  },
};
