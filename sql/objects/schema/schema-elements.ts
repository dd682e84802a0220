/** CREATE SCHEMA with embedded elements, such as the tables and views to create in it. */
import type { Steps } from '../../../base/steps.ts';
import { SqlError, syntaxError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { CreateSchema } from '../../parser/ast/ast-schema.ts';
import type { Statement } from '../../parser/ast/ast-statement.ts';
import type { QualifiedName } from '../../parser/ast/ast.ts';
import { createSchema } from '../table/indexes/create-index.ts';
import { SchemaEditor } from '../../ddl/schema-editor.ts';

/**
 * The allowed elements, in the order in which they run. An element may therefore refer to one of an earlier kind that
 * is written after it.
 */
const KINDS = [
  'create sequence',
  'create table',
  'create view',
  'create index',
  'create trigger',
  'grant',
] as const;

type Element = Extract<Statement, { kind: (typeof KINDS)[number] }>;

/**
 * Creates a schema and its elements. The elements run as the schema's owner, with the new schema first on the search
 * path.
 */
export function* createSchemaWith(
  editor: SchemaEditor,
  statement: CreateSchema,
  apply: (editor: SchemaEditor, element: Element) => Steps<void>,
): Steps<void> {
  const { ports } = editor;
  const elements = statement.elements.map((element) =>
    ports.at(element.position, () => asElement(element)),
  );
  const { name, owner } = yield* createSchema(editor, statement);
  const searchPath = [name, ...ports.searchPath];
  const user = { ...ports.user, oid: owner };
  const within = new SchemaEditor({
    ...ports,
    searchPath,
    namedPath: searchPath,
    user,
    buildLater: undefined,
  });
  for (const element of elements.sort((a, b) => KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind))) {
    yield* apply(within, qualifyElement(name, element));
  }
}

function asElement(statement: Statement): Element {
  if (KINDS.some((kind) => kind === statement.kind)) return statement as Element;
  throw syntaxError(
    'CREATE SCHEMA can contain only CREATE SEQUENCE, TABLE, VIEW, INDEX or TRIGGER, and GRANT',
  );
}

function qualifyElement(schema: string, element: Element): Element {
  const placed = (name: QualifiedName): QualifiedName => {
    if ((name.schema ?? schema) === schema) return { ...name, schema };
    throw new SqlError(
      SQLSTATE.INVALID_SCHEMA_DEFINITION,
      `CREATE specifies a schema (${name.schema}) different from the one being created (${schema})`,
    );
  };
  if (element.kind === 'grant') return element;
  if (element.kind === 'create index' || element.kind === 'create trigger')
    return { ...element, table: placed(element.table) };
  return { ...element, name: placed(element.name) };
}
