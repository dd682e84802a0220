/** Resolves the names in the SQL-standard bodies and parameter defaults that an older release stored as plain text. */
import { must } from '../../base/assert.ts';
import type { Steps } from '../../base/steps.ts';
import { ownerOf, privilegesOfRole, roleWithOid } from '../catalog/roles/role-privileges.ts';
import type { RoutineDescriptor, RoutineParameter } from '../catalog/routines/routines.ts';
import { resolvedBodyOf, usesOfRoutine } from '../catalog/routines/routines.ts';
import { isTemporaryId, pathOfRoutines } from '../catalog/temporary/temporary-ids.ts';
import { SqlError } from '../errors/sql-error.ts';
import { parseSearchPath } from '../parser/names/search-path.ts';
import { parseExpression } from '../parser/parse.ts';
import { withNamesInTxn } from '../ddl/names/names-in-txn.ts';
import { resolveStandardBody } from '../objects/routine/create-routine.ts';
import { SchemaEditor } from '../ddl/schema-editor.ts';

/** A text that no longer binds stays as it is, and reports its error when the routine is called. */
export function* resolveStoredNames(asked: SchemaEditor, routine: RoutineDescriptor): Steps<void> {
  const lacksBody = routine.standardPath !== undefined && resolvedBodyOf(routine) === undefined;
  if (!lacksBody && !routine.parameters.some(lacksUses)) return;
  const roles = yield* asked.catalog.roles();
  const owner = roleWithOid(roles, ownerOf(routine))?.name ?? '';
  const privileges = privilegesOfRole(roles, ownerOf(routine));
  // The owner's search path skipped the schemas that the owner may not use. A name must not resolve to them now.
  const searchPath = pathOfRoutines(parseSearchPath(routine.standardPath ?? '', owner)).filter(
    (schema) => privileges.canUse(schema),
  );
  const { ports } = asked.asSuperuser();
  // The session that happens to run the migration must not decide what the literals mean.
  const expressions = ports.expressions.keepingLiterals();
  const editor = new SchemaEditor({ ...ports, searchPath, expressions });
  const parameters: RoutineParameter[] = [];
  for (const each of routine.parameters)
    parameters.push((lacksUses(each) && (yield* unlessInvalid(withUses(editor, each)))) || each);
  const resolved = lacksBody
    ? yield* unlessInvalid(resolveStandardBody(editor, routine))
    : routine.resolved;
  const after = { ...routine, parameters, resolved, version: routine.version + 1 };
  const uses = usesOfRoutine(after);
  if (resolved === undefined && parameters.every((each, i) => each === routine.parameters[i]))
    return;
  // The routine means the same as before, so the copies in other descriptors need not change.
  if (!uses.some(({ relationId }) => isTemporaryId(relationId))) yield* editor.write(after);
}

function lacksUses({ defaultSql, defaultUses }: RoutineParameter): boolean {
  return defaultSql !== undefined && defaultUses === undefined;
}

function withUses(editor: SchemaEditor, parameter: RoutineParameter): Steps<RoutineParameter> {
  const expr = parseExpression(must(parameter.defaultSql));
  return withNamesInTxn(editor, (names) => {
    const { sql, uses } = editor.ports.expressions.parameterDefault(expr, parameter.type, names);
    return { ...parameter, defaultSql: sql, defaultUses: uses };
  });
}

function* unlessInvalid<T>(binding: Steps<T>): Steps<T | undefined> {
  try {
    return yield* binding;
  } catch (error) {
    // Cancellations, conflicts, lock timeouts and lack of resources are not faults of the text.
    if (error instanceof SqlError && !/^(40|5[378]|55P03)/.test(error.sqlState)) return undefined;
    throw error;
  }
}
