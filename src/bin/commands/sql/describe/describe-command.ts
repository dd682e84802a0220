/**
 * The backslash commands that list and describe objects, such as `\dt` and `\d orders`. They query the system catalogs
 * in the user's session, so they follow its role, its search path and its open transaction.
 */
import process from 'node:process';
import { QuorateError } from '../../../../../base/errors.ts';
import type { QueryResult, WireClient } from '../../../../app/client/wire-client.ts';
import { printableLines } from '../../../../app/terminal/output.ts';
import { quoteForMessage } from '../../../../app/terminal/printable.ts';
import type { ResultFormat } from '../result-table.ts';
import { printResult } from '../result-table.ts';
import type { CatalogQuery, Selection } from './catalog-queries.ts';
import {
  columnsOf,
  findRelations,
  listDatabases,
  listRelations,
  listRoles,
  listSchemas,
  sectionsOf,
} from './catalog-queries.ts';
import { parsePattern } from './name-pattern.ts';

export interface DescribeCommand {
  /** The name without its backslash and its modifiers, such as `dt`. */
  readonly name: string;
  /** `S` adds system objects, and `+` adds comments. */
  readonly modifiers: string;
  readonly pattern: string;
}

type Row = QueryResult['rows'][number];

const COMMAND = /^\\(d[tivms]*|d[nu]|l|list)([S+]*)(?:\s+(.*))?$/s;

/** The values of `pg_class.relkind` that each letter after `\d` selects. */
const KINDS: Readonly<Record<string, string>> = { t: 'rp', i: 'iI', v: 'v', m: 'm', s: 'S' };

/** The lists of objects that belong to no schema. */
const LISTS: Readonly<Record<string, (selection: Selection) => CatalogQuery>> = {
  l: listDatabases,
  list: listDatabases,
  dn: listSchemas,
  du: listRoles,
};

/** Returns undefined for any other backslash command. */
export function parseDescribe(command: string): DescribeCommand | undefined {
  const [, name, modifiers = '', pattern = ''] =
    COMMAND.exec(command.replace(/;$/, '').trimEnd()) ?? [];
  return name === undefined ? undefined : { name, modifiers, pattern };
}

export async function runDescribe(
  client: WireClient,
  { name, modifiers, pattern }: DescribeCommand,
  format: ResultFormat,
): Promise<void> {
  const list = LISTS[name];
  const selection: Selection = {
    ...parsePattern(pattern, list === undefined),
    showsSystem: modifiers.includes('S') || pattern !== '',
    showsComments: modifiers.includes('+'),
  };
  if (name === 'd' && pattern !== '') return describeRelations(client, pattern, selection, format);
  const kinds = Array.from(name.slice(1) || 'tvms', (letter) => KINDS[letter]).join('');
  const query = list?.(selection) ?? listRelations(kinds, selection);
  printResult(await client.execute(...query), format);
}

/** Needs three queries, however many relations match. */
async function describeRelations(
  client: WireClient,
  pattern: string,
  selection: Selection,
  format: ResultFormat,
): Promise<void> {
  const { rows: relations } = await client.execute(...findRelations(selection));
  if (relations.length === 0) {
    const hint = 'list the relations with \\d, or the tables of all schemas with \\dt *.*';
    throw new QuorateError('pattern', `no relation matches ${quoteForMessage(pattern)}: ${hint}`);
  }
  const oids = `{${relations.map(([oid]) => oid).join()}}`;
  const result = await client.execute(...columnsOf(oids, selection));
  const columns = byFirstValue(result.rows);
  const sections = byFirstValue((await client.execute(...sectionsOf(oids))).rows);
  const print = (text: string): void => {
    if (format.omitsHeader !== true) process.stdout.write(`${printableLines(text)}\n`);
  };
  for (const [oid, type, schema, name] of relations) {
    print(`${type} "${schema}.${name}"`.replace(/^./, (letter) => letter.toUpperCase()));
    const table = { columns: result.columns.slice(1), rows: columns.get(oid) ?? [], tag: '' };
    printResult(table, { ...format, omitsCount: true });
    for (const [title, lines] of byFirstValue(sections.get(oid) ?? [])) {
      print(`${title}:`);
      for (const [line] of lines) print((line ?? '').replace(/^/gm, '    '));
    }
    print('');
  }
}

/** Groups rows by their first value, which it removes from them. */
function byFirstValue(rows: readonly Row[]): Map<string | null | undefined, Row[]> {
  const groups = new Map<string | null | undefined, Row[]>();
  for (const [key, ...rest] of rows) {
    groups.getOrInsert(key, []).push(rest);
  }
  return groups;
}
