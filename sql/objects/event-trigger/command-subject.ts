/** Finds the object that a DDL statement names, in the way that COMMENT ON would find it. */
import type { Steps } from '../../../base/steps.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { ObjectAddress } from '../../functions/catalog-lookups.ts';
import type { AlterTable, AlterType } from '../../parser/ast/ast-schema.ts';
import type { Statement, CommentTarget } from '../../parser/ast/ast-statement.ts';
import type { QualifiedName } from '../../parser/ast/ast.ts';
import { commentTarget } from '../comment-statement.ts';

/** Returns undefined if the object does not exist at this point, or if the statement has no single such object. */
export function* subjectOf(
  editor: SchemaEditor,
  statement: Statement,
): Steps<ObjectAddress | undefined> {
  try {
    const named =
      statement.kind === 'alter table'
        ? yield* relationNamedBy(editor, statement)
        : namedBy(statement);
    if (named === undefined) return undefined;
    const comment = { ...named, kind: 'comment', text: undefined, position: 0 } as const;
    const found = yield* commentTarget(editor.asSuperuser(), comment);
    if (found === undefined) return undefined;
    return 'catalog' in found ? { ...found, column: 0 } : yield* editor.objectAddress(found);
  } catch (error) {
    // The statement reports a bad name itself.
    if (error instanceof SqlError && /^(?:42|3F|0A)/.test(error.sqlState)) return undefined;
    throw error;
  }
}

function partsOf(name: QualifiedName | string): string[] {
  return typeof name === 'string' ? [name] : [name.schema ?? [], name.name].flat();
}

function target(
  objectType: string,
  name: QualifiedName | string,
  on?: QualifiedName,
): CommentTarget {
  return { objectType, name: partsOf(name), on: on && partsOf(on), args: undefined };
}

function column(relation: QualifiedName, name: string): CommentTarget {
  return { ...target('column', name), name: [...partsOf(relation), name] };
}

function* relationNamedBy(
  editor: SchemaEditor,
  { table, actions: [action] }: AlterTable,
): Steps<CommentTarget | undefined> {
  if (action?.kind === 'rename column') return column(table, action.from.name);
  if (action?.kind === 'rename constraint') return target('constraint', action.from.name, table);
  const found = yield* editor.find(table);
  return found && target(found.kind, table);
}

function typeNamedBy({ name, change }: AlterType): CommentTarget {
  if (change.kind === 'domain' && change.change.kind === 'rename constraint')
    return target('domain constraint', change.change.name, name);
  const [first] = change.kind === 'attributes' ? change.changes : [];
  return first?.kind === 'rename' ? column(name, first.name) : target('type', name);
}

function namedBy(statement: Statement): CommentTarget | undefined {
  switch (statement.kind) {
    case 'comment':
      return statement;
    case 'refresh':
      return target('materialized view', statement.name);
    case 'text search':
      return target(statement.objectType, statement.name);
    case 'alter type':
      return typeNamedBy(statement);
    case 'alter routine':
      return { ...target(statement.word, statement.target.name), args: statement.target.args };
    case 'create trigger':
    case 'alter trigger':
      return target('trigger', statement.name, statement.table);
    case 'create policy':
    case 'alter policy':
      return target('policy', statement.name.name, statement.table);
    case 'alter publication':
      return target('publication', statement.name.name);
    case 'alter collation':
    case 'alter extension':
    case 'alter schema':
    case 'alter sequence':
    case 'alter statistics':
    case 'alter subscription':
    case 'create extension':
    case 'create subscription':
    case 'drop subscription':
    case 'rename schema':
      return target(statement.kind.replace(/^\w+ /, ''), statement.name);
    default:
      return undefined;
  }
}
