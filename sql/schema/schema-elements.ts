/** CREATE SCHEMA with what is to be made in it at once. */
import type { Steps } from '../../src/base/steps.ts';
import { SqlError, syntaxError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { CreateSchema } from '../parser/ast-schema.ts';
import type { Statement } from '../parser/ast-statement.ts';
import type { QualifiedName } from '../parser/ast.ts';
import { createSchema } from './create-objects.ts';
import { SchemaEditor } from './schema-change.ts';

/** In the order in which they are made, so that one may name another that is written behind it. */
const KINDS = [
  'create sequence',
  'create table',
  'create view',
  'create index',
  'create trigger',
  'grant',
] as const;

type Element = Extract<Statement, { kind: (typeof KINDS)[number] }>;

/** They are made by the schema's owner, and their names are looked for in it first. */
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
    yield* apply(within, placedIn(name, element));
  }
}

function asElement(statement: Statement): Element {
  if (KINDS.some((kind) => kind === statement.kind)) return statement as Element;
  throw syntaxError(
    'CREATE SCHEMA can make sequences, tables, views, indexes and triggers, and grant privileges',
  );
}

function placedIn(schema: string, element: Element): Element {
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
