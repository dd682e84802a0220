/**
 * Says which kinds of statement the checker must generate. The kinds come from the product's statement table, and the
 * generated ones from parsing drawn rounds. So a new kind fails a test until a move emits it or `EXCUSED` names it.
 */
import { nativeFunctions } from '../../sql/extensions/native-functions.ts';
import type { Statement } from '../../sql/parser/ast/ast-statement.ts';
import { parseStatements } from '../../sql/parser/parse.ts';
import { STATEMENT_KINDS } from '../../sql/session/statements/statement-kinds.ts';
import type { Round } from './script.ts';
import { statementsOf, withLiterals } from './script.ts';

type Kind = Statement['kind'];

/** The kinds that the checker does not generate, by reason. */
export const EXCUSED: Readonly<Record<string, readonly Kind[]>> = {
  'It only defines an object, and neither reads nor writes rows.': [
    'create sequence',
    'alter sequence',
    'create trigger',
    'alter trigger',
    'drop trigger',
    'create event trigger',
    'alter event trigger',
    'create policy',
    'drop policy',
    'create publication',
    'alter publication',
    'create statistics',
    'alter statistics',
    'alter large object',
    'create type',
    'create collation',
    'alter collation',
    'text search',
    'alter routine',
    'drop routine',
    'create aggregate',
    'create operator',
    'create cast',
    'alter database',
    'create schema',
    'alter schema',
    'rename schema',
    'create extension',
    'alter extension',
    'drop extension',
    'comment',
    'create role',
    'alter role',
    'drop role',
    'grant role',
    'alter default privileges',
    'reassign owned',
  ],
  'It uses only the state of its session.': ['prepare', 'show', 'deallocate', 'listen', 'unlisten'],
  'It acts on a whole database or role, and so on the rounds of other players.': [
    'create database',
    'drop database',
    'drop owned',
  ],
  'It needs a second cluster or a backup store. The workloads of the simulator check its rows.': [
    'create subscription',
    'alter subscription',
    'drop subscription',
    'backup',
    'restore',
  ],
  'It administers the cluster or its backups, and uses no rows of tables.': [
    'checkpoint',
    'cancel backup',
    'show backups',
    'show backup jobs',
    'show backup tables',
    'verify backup',
    'show nodes',
    'show cluster status',
    'show ranges by table',
    'show ranges',
    'alter node',
    'alter cluster',
    'finalize upgrade',
    'alter range transfer',
  ],
  'It is always refused.': ['alter index split', 'unsupported'],
};

/** Forms of one kind that read or write rows in different ways. Each must be generated. */
const FORMS: {
  readonly [S in Statement as S['kind']]?: Readonly<Record<string, (statement: S) => boolean>>;
} = {
  insert: {
    'from a query': ({ source }) => source?.body.kind === 'select',
    upsert: ({ onConflict }) => onConflict?.action === 'update',
  },
  update: { 'through a cursor': ({ whereCurrentOf }) => whereCurrentOf !== undefined },
  copy: {
    from: ({ direction }) => direction === 'from',
    'of a table to': ({ direction, table }) => direction === 'to' && table !== undefined,
    'of a query': ({ query }) => query?.kind === 'query',
    'of a change': ({ query }) => query?.kind === 'update',
  },
  // EXPLAIN ANALYZE of a copy is not supported.
  explain: { 'of a change': ({ statement }) => statement.kind === 'update' },
  do: { 'that commits': ({ body }) => body.includes('COMMIT') },
  'declare cursor': {
    'with hold': ({ withHold }) => withHold,
    scrolling: ({ scroll }) => scroll === true,
  },
  fetch: { move: ({ isMove }) => isMove },
  discard: { temp: ({ what }) => what === 'temp' },
  'create table': {
    permanent: ({ persistence }) => persistence === 'permanent',
    temporary: ({ persistence }) => persistence === 'temporary',
  },
  'create table as': {
    'select into': ({ isSelectInto }) => isSelectInto === true,
    materialized: ({ isMaterialized }) => isMaterialized === true,
    temporary: ({ persistence }) => persistence === 'temporary',
    execute: ({ query }) => query.kind === 'execute',
  },
  refresh: {
    plain: ({ isConcurrent }) => !isConcurrent,
    concurrent: ({ isConcurrent }) => isConcurrent,
  },
  begin: Object.fromEntries(
    ['read committed', 'repeatable read', 'serializable'].map((level) => [
      level,
      ({ modes }) => modes.isolation === level,
    ]),
  ),
};

/** Queries lock and write through these functions. The theme `functions` calls the others. */
const CALLED = /^(pg_(try_)?advisory_|lowrite$|lo_get$)/;

function formsOf(kind: string): [string, (statement: Statement) => boolean][] {
  const forms = (FORMS[kind as Kind] ?? {}) as Record<string, (statement: Statement) => boolean>;
  return Object.entries(forms).map(([name, test]) => [`${kind}: ${name}`, test]);
}

/** Returns the names of all kinds of statement, of their forms, and of the functions that act like statements. */
export function allKinds(): string[] {
  const kinds = Object.keys(STATEMENT_KINDS);
  const calls = nativeFunctions().flatMap(({ name }) => (CALLED.test(name) ? `${name}()` : []));
  return [...kinds, ...kinds.flatMap(formsOf).map(([name]) => name), ...new Set(calls)];
}

/** Returns the names of what the round's sessions send. Creating the tables does not count, because nothing else runs. */
export function kindsIn({ fixture, sessions }: Round): string[] {
  const texts = sessions
    .flatMap(statementsOf)
    .map(({ sql }) => withLiterals(sql.replaceAll('{last}', '0')));
  return [...texts, fixture.recover ?? ''].flatMap((text) => [
    ...[...text.matchAll(/(\w+)\(/g)].map(([, name]) => `${name}()`),
    ...parseStatements(text).flatMap(({ statement }) => [
      statement.kind,
      ...formsOf(statement.kind).flatMap(([name, test]) => (test(statement) ? name : [])),
    ]),
  ]);
}
