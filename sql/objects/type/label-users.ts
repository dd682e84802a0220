/**
 * Finds routines and trigger conditions that mention an enum label. They store the label as text, which a rename does
 * not update. Views and policies are checked on every type change instead (see type-propagation.ts).
 */
import type { Steps } from '../../../src/base/steps.ts';
import { bindParameterDefault } from '../../binder/calls/routine-calls.ts';
import { ExpressionBinder } from '../../binder/expressions/expression-binder.ts';
import { Scope } from '../../binder/scope.ts';
import { bindTriggerCondition } from '../../binder/trigger-conditions.ts';
import type { CatalogNames } from '../../catalog/catalog-names.ts';
import type { Dependency } from '../../catalog/dependencies.ts';
import type { Descriptor, TypeDescriptor } from '../../catalog/descriptors.ts';
import type { RoutineDescriptor, RoutineParameter } from '../../catalog/routines/routines.ts';
import { resolvedBodyOf } from '../../catalog/routines/routines.ts';
import { currentType } from '../../catalog/types/row-types.ts';
import { StoredNames } from '../../catalog/stored-names.ts';
import { tableOfView } from '../../catalog/tables/triggered-views.ts';
import { contextIn } from '../../compile/row-expressions.ts';
import { descriptorsEmbedding, descriptorsReferring } from '../../ddl/dependency-graph.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { parseExpression } from '../../parser/parse.ts';
import { typeOid } from '../../types/sql-type.ts';
import { bindInTxn } from '../../ddl/names-in-txn.ts';
import { describeRoutine } from '../routine/stored-routines.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import type { Triggered } from '../trigger/stored-triggers.ts';
import { describeTrigger } from '../trigger/stored-triggers.ts';

interface StoredText {
  /** The object's description in error messages. */
  readonly owner: string;
  readonly sql: string;
  readonly bind: (names: CatalogNames) => unknown;
}

/**
 * Throws if a stored routine or trigger condition still uses the old label. Call it after the label has been renamed.
 */
export function* rejectRenameOfUsedLabel(
  editor: SchemaEditor,
  type: TypeDescriptor,
  label: string,
): Steps<void> {
  const all: Descriptor[] = [];
  const isOfText = ({ from }: Dependency): boolean =>
    from.kind === 'routine' || from.kind === 'trigger';
  for (const holder of [type, ...(yield* descriptorsEmbedding(editor, type))])
    all.push(holder, ...(yield* descriptorsReferring(editor, holder.id, isOfText)));
  for (const { owner, sql, bind } of all.flatMap((each) => textsOf(editor, each))) {
    // Quotes and backslashes in the label may be escaped in the text.
    if (!sql.includes(label.split(/['"\\]/u)[0] ?? '')) continue;
    yield* editor.ports.yieldIfDue();
    const { bound: failure } = yield* bindInTxn(editor, (names) => failureOf(() => bind(names)));
    const isOfLabel =
      failure?.sqlState === SQLSTATE.INVALID_TEXT_REPRESENTATION &&
      failure.message.endsWith(`${type.name}: "${label}"`);
    if (!isOfLabel) continue;
    throw notSupported(
      `cannot rename enum label "${label}" because ${owner} uses it`,
      `Drop ${owner}, and create it again afterwards.`,
    );
  }
}

function failureOf(bind: () => unknown): SqlError | undefined {
  try {
    bind();
    return undefined;
  } catch (error) {
    if (error instanceof SqlError) return error;
    throw error;
  }
}

function textsOf(editor: SchemaEditor, found: Descriptor): readonly StoredText[] {
  if (found.kind === 'routine') return textsOfRoutine(editor, found);
  return found.kind === 'table' || found.kind === 'view' ? textsOfTriggers(editor, found) : [];
}

function textsOfRoutine(editor: SchemaEditor, routine: RoutineDescriptor): readonly StoredText[] {
  const { expressions } = editor.ports;
  const owner = describeRoutine(editor, routine);
  const texts = routine.parameters.flatMap((parameter): StoredText[] => {
    const sql = parameter.defaultSql;
    if (sql === undefined) return [];
    const bind = (names: CatalogNames): unknown => {
      const binder = new ExpressionBinder(contextIn(sql, names), new Scope());
      return bindParameterDefault(binder, parameter, withCurrentType(names, parameter).type);
    };
    return [{ owner, sql, bind }];
  });
  const body = resolvedBodyOf(routine);
  if (body === undefined) return texts;
  const bind = (names: CatalogNames): unknown => {
    const parameters = routine.parameters.map((each) => withCurrentType(names, each));
    return expressions.standardBody({ ...routine, parameters }, new StoredNames(names, body.uses));
  };
  return [...texts, { owner, sql: body.sql, bind }];
}

function textsOfTriggers(editor: SchemaEditor, relation: Triggered): readonly StoredText[] {
  return (relation.triggers ?? []).flatMap((trigger): StoredText[] => {
    if (trigger.when === undefined) return [];
    const { sql, uses } = trigger.when;
    const table = relation.kind === 'view' ? tableOfView(relation) : relation;
    const bind = (names: CatalogNames): unknown =>
      bindTriggerCondition(
        contextIn(sql, new StoredNames(names, uses)),
        table,
        trigger,
        parseExpression(sql),
      );
    return [{ owner: describeTrigger(editor, relation, trigger), sql, bind }];
  });
}

/** A routine stores the types of its parameters as they were when it was created. */
function withCurrentType(names: CatalogNames, parameter: RoutineParameter): RoutineParameter {
  return { ...parameter, type: currentType(names, typeOid(parameter.type)) ?? parameter.type };
}
