/**
 * Propagates a function change to the tables, views and domains whose expressions call it. Their descriptors embed a
 * copy of the function.
 */
import type { Steps } from '../../../base/steps.ts';
import {
  embeddedCopyOf,
  routinesAmong,
  routinesCalled,
} from '../../catalog/routines/called-routines.ts';
import type { Descriptor, IndexDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { typesOfIndex, typesOfPartitionKey } from '../../catalog/types/embedded-types.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { descriptorsEmbedding } from '../../ddl/dependency-graph.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import type { Expr, FunctionCall } from '../../parser/ast/ast.ts';
import { parseExpression } from '../../parser/parse.ts';
import { resolveCalls } from '../../plan/stored-expression-notes.ts';
import type { Column } from '../../plan/stored-expression-notes.ts';
import { printExpression } from '../../parser/print/print.ts';
import type { DomainDefinition, Embedded } from '../../types/sql-type.ts';
import { calleesOverRow } from './resolved-calls.ts';
import { mapChildren } from '../../plan/renamed-types.ts';
import { rebuildIndexes } from '../table/indexes/reindex.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { typeOid } from '../../types/sql-type.ts';
import { isType, mapFields, partsOf } from '../../types/user-types.ts';

function isAmong(types: readonly Embedded[], { id }: RoutineDescriptor): boolean {
  return routinesAmong(types).some((each) => each.id === id);
}

export function* propagateToCallers(
  editor: SchemaEditor,
  before: RoutineDescriptor,
  after: RoutineDescriptor,
): Steps<void> {
  const [old, now] = [before, after].map((each) => {
    return JSON.stringify(embeddedCopyOf({ ...each, version: 0, owner: 0 }));
  });
  if (old === now) return;
  for (const { id } of yield* descriptorsEmbedding(editor, before)) {
    // Read the descriptor again, because updating a domain has already changed the descriptors that embed that domain.
    const holder = yield* editor.ports.catalog.descriptorInTxn(id);
    if (holder === undefined) continue;
    const columns = holder.kind === 'table' ? holder.columns : [];
    const changed = { ...withCurrentRoutine(holder, after, columns), version: holder.version + 1 };
    if (changed.kind === 'view' || changed.kind === 'type') yield* editor.write(changed);
    if (changed.kind !== 'table' || holder.kind !== 'table') continue;
    const isRenamed = before.schema !== after.schema || before.name !== after.name;
    if (isRenamed && calleesOverRow(holder).join() !== calleesOverRow(changed).join()) {
      const user = `an expression of table ${editor.displayName(changed)}`;
      throw notSupported(
        `cannot rename function ${before.name} because ${user} would then call another function`,
        'Choose another name, or cast the arguments to the types of the parameters.',
      );
    }
    checkStillBinds(editor, changed, after);
    yield* editor.write(changed);
    if (before.body === after.body && before.isStrict === after.isStrict) continue;
    if (isAmong(typesOfPartitionKey(changed), after)) {
      const user = `the partition key of table ${editor.displayName(changed)}`;
      throw notSupported(`cannot change function ${after.name} because ${user} uses it`);
    }
    const calls = (index: IndexDescriptor): boolean => isAmong(typesOfIndex(index), after);
    yield* rebuildIndexes(editor, changed, calls);
  }
}

/**
 * Checks that the table's index expressions and generated columns still bind with the changed routine. They must remain
 * computable without a session.
 */
function checkStillBinds(
  editor: SchemaEditor,
  table: TableDescriptor,
  routine: RoutineDescriptor,
): void {
  const { expressions } = editor.ports;
  try {
    for (const { expression } of table.indexes.flatMap(({ columns }) => columns)) {
      if (expression !== undefined)
        expressions.indexExpression(parseExpression(expression.sql), table);
    }
    for (const { where } of table.indexes) {
      if (where !== undefined) expressions.indexCondition(parseExpression(where), table);
    }
    for (const column of table.columns) {
      const { generatedSql: sql } = column;
      if (sql !== undefined) expressions.generatedSql(parseExpression(sql), table, column);
    }
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    const user = `an index or a generated column of table ${editor.displayName(table)}`;
    throw notSupported(
      `cannot change function ${routine.name} in this way because ${user} uses it`,
    ).with({ detail: `It would fail with: ${error.message}` });
  }
}

/**
 * Maps each descriptor field that lists embedded types and functions to the sibling fields that contain the
 * corresponding SQL text.
 */
const TEXTS: Readonly<Record<string, readonly string[]>> = {
  types: ['sql'],
  whereTypes: ['where'],
  defaultTypes: ['defaultSql', 'generatedSql'],
};

/**
 * Replaces every embedded copy of the routine in a descriptor with `now`, and updates the SQL text after a rename.
 * `over` lists the columns that the text can refer to. Returns the same object if nothing changes.
 */
function withCurrentRoutine<T>(node: T, now: RoutineDescriptor, over: readonly Column[]): T {
  if (typeof node !== 'object' || node === null || ArrayBuffer.isView(node)) return node;
  const isOld = (each: Partial<Descriptor>): each is RoutineDescriptor =>
    each.kind === 'routine' && each.id === now.id;
  if (isOld(node)) return copyReplacing(node, now) as T;
  const parts: [string, unknown][] = Object.entries(node);
  const { base } = node as Partial<DomainDefinition>;
  const within = base === undefined ? over : [{ name: 'value', type: base }];
  const changed = parts.map(([key, part]) => [key, withCurrentRoutine(part, now, within)] as const);
  if (changed.every(([, part], i) => part === parts[i]?.[1])) return node;
  if (Array.isArray(node)) return changed.map(([, part]) => part) as T;
  const made: Record<string, unknown> = Object.fromEntries(changed);
  for (const [key, named] of parts) {
    const types = key in TEXTS ? ((named ?? []) as Embedded[]) : [];
    const old = routinesCalled(types).find(isOld);
    if (old === undefined || (old.schema === now.schema && old.name === now.name)) continue;
    for (const field of TEXTS[key] ?? []) {
      const sql = made[field];
      if (typeof sql !== 'string') continue;
      const expr = parseExpression(sql);
      const notes = resolveCalls(expr, types, over);
      const isCallOfRoutine = (call: Partial<FunctionCall>): boolean =>
        notes.operatorOf(call)?.id === old.id ||
        (call.kind === 'function call' &&
          call.name === old.name &&
          call.schema === old.schema &&
          (notes.calledBy(call) ?? old).id === old.id);
      made[field] = printExpression(withCallsRenamed(expr, isCallOfRoutine, now) as Expr);
    }
  }
  return made as T;
}

/** Returns the copy of `now` that replaces `old`. It keeps the types of `old`, which have followed type changes. */
function copyReplacing(old: RoutineDescriptor, now: RoutineDescriptor): RoutineDescriptor {
  const types = partsOf(old).filter(isType);
  const parameters = mapFields(
    now.parameters,
    (type) => types.find((each) => typeOid(each) === typeOid(type)) ?? type,
  );
  return { ...embeddedCopyOf(now), parameters, result: old.result };
}

function withCallsRenamed(
  node: unknown,
  isCallOfRoutine: (node: object) => boolean,
  now: RoutineDescriptor,
): unknown {
  if (typeof node !== 'object' || node === null) return node;
  const changed = mapChildren(node, (part) =>
    withCallsRenamed(part, isCallOfRoutine, now),
  ) as object;
  return isCallOfRoutine(node) ? { ...changed, schema: now.schema, name: now.name } : changed;
}
