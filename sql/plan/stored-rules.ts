/**
 * Checks which functions an index, a generated column or a partition key may call, as far as their bodies reveal it
 * without running them.
 */
import { isSystemFunctionName } from '../binder/calls/routine-calls.ts';
import { routinesAmong, routinesOf } from '../catalog/routines/called-routines.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import { typesEmbeddedIn } from '../catalog/types/embedded-types.ts';
import { parseKeyName } from '../catalog/namespaces.ts';
import type { RoutineDescriptor } from '../catalog/routines/routines.ts';
import { isSqlJsonName } from '../parser/ast/json-calls.ts';
import { isExtensionTypeName, nativeRoutine } from '../extensions/all-extensions.ts';
import { resolvedBodyOf } from '../catalog/routines/routines.ts';
import { notSupported } from '../errors/sql-error.ts';
import type { TableRef, WithClause } from '../parser/ast/ast.ts';
import { isCall, nodesOf } from '../routines/body-nodes.ts';
import { typeByName } from '../types/type-registry.ts';

/** Syntax node kinds that refer to a table: data-modifying statements, and `%TYPE` or `%ROWTYPE` variable types. */
const NEED_TABLES: ReadonlySet<unknown> = new Set([
  'insert',
  'update',
  'delete',
  'merge',
  'column',
  'row of',
]);

/** Throws 0A000 if a routine in `called`, or any routine that it calls in turn, needs a session. */
export function requireRunnableWithoutSession(
  called: readonly RoutineDescriptor[],
  table: TableDescriptor,
): void {
  const types = typesEmbeddedIn(table);
  const held = routinesOf(types);
  const all = new Map(called.map((routine) => [routine.id, routine]));
  // The loop also visits routines that are added to the map while it runs, each only once.
  for (const routine of all.values()) {
    if (nativeRoutine(routine)) continue;
    const refuse = (hint: string): never => {
      const what = `function ${routine.name} is not supported in an index or a generated column`;
      throw notSupported(what, hint);
    };
    const { word, settings, standardPath } = routine;
    if (word !== 'function') refuse('Only ordinary functions can be used.');
    if (settings.some(([name]) => name !== 'search_path'))
      refuse('The function has a SET clause for a setting other than search_path.');
    const nodes = nodesOf(routine);
    if (namesTable(nodes)) refuse('The function refers to a table.');
    const uses = resolvedBodyOf(routine)?.uses;
    if (uses !== undefined) {
      for (const { relationId, name: key } of uses) {
        const { namespace, name } = parseKeyName(key);
        if (namespace !== 'routine') continue;
        const called = routinesAmong(types).find(({ id }) => id === relationId);
        const unknown = `The function calls ${name}, which cannot be resolved in this context.`;
        all.set(relationId, called ?? refuse(unknown));
      }
      continue;
    }
    const hasOwnPath = settings.length > 0 || standardPath !== undefined;
    for (const { schema, name } of nodes.filter(isCall)) {
      if (schema === 'pg_catalog') continue;
      const embedded = held(schema, name);
      const isOfSystem =
        isExtensionTypeName(name) ||
        isSystemFunctionName(name) ||
        isSqlJsonName(name) ||
        typeByName(name) !== undefined;
      if (embedded.length === 0 && !isOfSystem)
        refuse(`The function calls ${name}, which cannot be resolved in this context.`);
      if (!embedded.every(nativeRoutine) && hasOwnPath && schema === undefined) {
        refuse(`The function has its own search path. Qualify ${name} with its schema.`);
      }
      for (const each of embedded) all.set(each.id, each);
    }
  }
}

function namesTable(nodes: readonly object[]): boolean {
  const clauses = nodes.filter((node): node is WithClause => 'ctes' in node);
  const queries = new Set(clauses.flatMap(({ ctes }) => ctes.map(({ name }) => name)));
  return nodes.some((node) => {
    if (!('kind' in node)) return false;
    if (node.kind !== 'table ref') return NEED_TABLES.has(node.kind);
    const { schema, name } = (node as TableRef).name;
    return schema !== undefined || !queries.has(name);
  });
}
