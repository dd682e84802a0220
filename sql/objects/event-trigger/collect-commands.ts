/**
 * Derives the rows of `pg_event_trigger_ddl_commands` from a statement and the descriptors that it writes. PostgreSQL
 * divides some statements into several commands, such as a CREATE SEQUENCE for a serial column, and these rows do too.
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { type Descriptor, namedIndexes } from '../../catalog/descriptors.ts';
import { CLASS, classOf } from '../../catalog/system/oids.ts';
import type { WrittenDescriptor } from '../../ddl/ddl-journal.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import type { ObjectAddress } from '../../functions/catalog-lookups.ts';
import type { DdlCommand } from '../../functions/session-hooks.ts';
import { CAST_NAME } from '../../parser/ast/ast-derived.ts';
import type { CreateTable } from '../../parser/ast/ast-schema.ts';
import type { Statement } from '../../parser/ast/ast-statement.ts';
import type { Identifier } from '../../parser/ast/ast.ts';
import { subjectOf } from './command-subject.ts';

interface Outcome {
  readonly tag: string;
  /** The object that the statement names, if it existed before the statement. */
  readonly subject: ObjectAddress | undefined;
  /** The versions of each descriptor before and after the statement, in the order of their first writes. */
  readonly changes: readonly WrittenDescriptor[];
}

/** Runs `change`, which carries out the statement, and adds its commands to the editor's journal if it has one. */
export function* collectCommands(
  editor: SchemaEditor,
  statement: Statement,
  tag: string,
  change: () => Steps<void>,
): Steps<void> {
  const { journal } = editor.ports;
  if (journal === undefined || editor.ports.extensionOid !== undefined) return yield* change();
  const subject = yield* subjectOf(editor, statement);
  const names = subject && journal.ports.names && (yield* journal.ports.names());
  const writeCount = journal.writes.length;
  yield* change();
  // The members of an extension are not listed, and that includes a schema.
  if (statement.kind === 'create extension') journal.commands.length = 0;
  const byId = new Map<number, WrittenDescriptor>();
  for (const write of journal.writes.slice(writeCount))
    byId.set(write.after.id, { ...(byId.get(write.after.id) ?? write), after: write.after });
  const outcome = { tag, subject, changes: [...byId.values()] };
  for (const command of yield* commandsOf(editor, statement, outcome))
    journal.commands.push(command);
  if (names === undefined) return;
  for (const address of droppedInPlace(statement, outcome)) journal.noteDropped(names, address);
}

function* commandsOf(
  editor: SchemaEditor,
  statement: Statement,
  outcome: Outcome,
): Steps<DdlCommand[]> {
  const { tag } = outcome;
  if (statement.kind === 'grant') return [{ tag, target: statement.target.kind.toUpperCase() }];
  if (statement.kind === 'alter default privileges')
    return [{ tag, target: `${statement.target.toUpperCase()}S` }];
  if (tag.startsWith('DROP ') || statement.kind === 'create schema') return [];
  const targets =
    tag.startsWith('CREATE ') || statement.kind === 'create table as'
      ? yield* createdBy(editor, statement, outcome)
      : alteredBy(statement, outcome);
  const commands = targets.map((target): DdlCommand => ({ tag, target }));
  if (statement.kind === 'create table') commands.push(...constraintCommands(statement, outcome));
  else if (statement.kind !== 'alter table') return commands;
  const sequences = outcome.changes.filter(
    ({ before, after }) => !before && after.kind === 'sequence',
  );
  const ofSequences = (verb: string): DdlCommand[] =>
    sequences.map(({ after }) => ({ tag: `${verb} SEQUENCE`, target: whole(after) }));
  return [...ofSequences('CREATE'), ...commands, ...ofSequences('ALTER')];
}

function* createdBy(
  editor: SchemaEditor,
  statement: Statement,
  { subject, changes }: Outcome,
): Steps<ObjectAddress[]> {
  if (statement.kind === 'create index') return added(changes, indexesIn).slice(0, 1);
  if (statement.kind === 'create statistics') return added(changes, statisticsIn);
  if (statement.kind === 'create extension' && subject !== undefined) return [];
  const found = statement.kind === 'text search' ? undefined : yield* subjectOf(editor, statement);
  if (found !== undefined) return [found];
  const name = 'name' in statement ? statement.name : CAST_NAME;
  const created = typeof name === 'object' && 'name' in name ? createdIn(changes, name) : undefined;
  return created === undefined ? [] : [whole(created)];
}

function createdIn(changes: Outcome['changes'], { name }: Identifier): Descriptor | undefined {
  const named = changes.filter(({ after }) => after.kind !== 'overloads' && after.name === name);
  return (named.find(({ before }) => before === undefined) ?? named[0])?.after;
}

function alteredBy(statement: Statement, { subject, changes }: Outcome): ObjectAddress[] {
  if (statement.kind === 'reindex') return changes.flatMap(rebuiltIndexes);
  if (subject === undefined) return [];
  if (statement.kind === 'alter publication' && 'tables' in statement.change)
    return added(changes, entriesIn);
  const isOfAttributes = statement.kind === 'alter type' && statement.change.kind === 'attributes';
  return [isOfAttributes ? { ...subject, catalog: CLASS.relation } : subject];
}

function constraintCommands({ name }: CreateTable, { changes }: Outcome): DdlCommand[] {
  const table = createdIn(changes, name);
  if (table?.kind !== 'table') return [];
  const commands = namedIndexes(table)
    .filter(({ parentOid }) => parentOid === undefined)
    .map(({ oid }) => ({ tag: 'CREATE INDEX', target: at(CLASS.relation, oid) }));
  const hasForeignKey = table.foreignKeys.some(({ parentOid }) => parentOid === undefined);
  return hasForeignKey ? [...commands, { tag: 'ALTER TABLE', target: whole(table) }] : commands;
}

/** Returns the objects that the statement has removed without a search for dependents, which reports all others. */
function droppedInPlace(statement: Statement, { subject, changes }: Outcome): ObjectAddress[] {
  const removed = (partsIn: Parts): ObjectAddress[] =>
    added(
      changes.flatMap(({ before, after }) => (before ? { before: after, after: before } : [])),
      partsIn,
    );
  if (statement.kind === 'drop subscription') return [must(subject)];
  if (statement.kind === 'alter publication') return removed(entriesIn);
  if (statement.kind === 'alter type')
    return statement.change.kind === 'domain' ? removed(domainChecksIn) : [];
  if (statement.kind !== 'alter table') return [];
  const names = statement.actions.flatMap((each) =>
    each.kind === 'drop expression' || (each.kind === 'set default' && each.expr === undefined)
      ? each.column.name
      : [],
  );
  return removed((holder) =>
    (holder.kind === 'table' ? holder.columns : []).flatMap(
      ({ name, defaultOid, defaultSql, generatedSql }) =>
        (defaultSql ?? generatedSql) !== undefined && names.includes(name)
          ? at(CLASS.default, defaultOid)
          : [],
    ),
  );
}

type Parts = (holder: Descriptor) => ObjectAddress[];

function added(changes: Outcome['changes'], partsIn: Parts): ObjectAddress[] {
  return changes.flatMap(({ before, after }) => {
    const had = new Set(before && partsIn(before).map(({ object }) => object));
    return partsIn(after).filter(({ object }) => !had.has(object));
  });
}

function rebuiltIndexes({ before, after }: WrittenDescriptor): ObjectAddress[] {
  if (before?.kind !== 'table' || after.kind !== 'table') return [];
  const rebuilt = after.indexes.filter(({ id }) => before.indexes.every((old) => old.id !== id));
  return parts(CLASS.relation, rebuilt);
}

const indexesIn: Parts = (of) =>
  of.kind === 'table' ? parts(CLASS.relation, namedIndexes(of)) : [];
const statisticsIn: Parts = (of) =>
  of.kind === 'table' ? parts(CLASS.statistics, of.traits?.columnGroups) : [];
const domainChecksIn: Parts = (of) =>
  of.kind === 'type' ? parts(CLASS.constraint, of.domain?.checks) : [];
const entriesIn: Parts = (of) =>
  of.kind === 'publication'
    ? [...parts(CLASS.publishedTable, of.tables), ...parts(CLASS.publishedSchema, of.schemas)]
    : [];

function parts(
  catalog: number,
  all: readonly { readonly oid?: number | undefined }[] = [],
): ObjectAddress[] {
  return all.map(({ oid }) => at(catalog, oid));
}

function whole(descriptor: Descriptor): ObjectAddress {
  return at(classOf(descriptor), descriptor.id);
}

function at(catalog: number, object = 0): ObjectAddress {
  return { catalog, object, column: 0 };
}
