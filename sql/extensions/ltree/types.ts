/**
 * The types of the extension. An `ltree` datum has a space after each label. A space sorts before all label characters,
 * so datums sort in tree order, and an ancestor is a prefix. The datum of a query is its canonical text.
 */
import { must } from '../../../base/assert.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { TypeModule } from '../../types/modules/type-module.ts';
import { arrayOf } from '../../types/type-registry.ts';
import { printBooleanQuery } from '../boolean-query.ts';
import { extensionType } from '../extension.ts';
import { parseLabels, parseLquery, parseLtxtquery, printItem, printPattern } from './syntax.ts';

const BINARY_VERSION = 1;

export function pathOf(labels: readonly string[]): string {
  return labels.length === 0 ? '' : `${labels.join(' ')} `;
}

export function labelsOf(path: string): string[] {
  return path === '' ? [] : path.slice(0, -1).split(' ');
}

export function readPath(text: string): string {
  return pathOf(parseLabels(text));
}

export function printPath(path: string): string {
  return path.slice(0, -1).replaceAll(' ', '.');
}

function textType(
  name: string,
  number: number,
  read: (text: string) => string,
  print = (datum: string): string => datum,
): TypeModule<string> {
  return {
    ...extensionType<string>(name, number),
    category: 'U',
    representation: 'text',
    order: 'none',
    read,
    print,
    receive(input) {
      const version = input.u8();
      if (version === BINARY_VERSION) return read(input.text());
      throw new SqlError('22P03', `unsupported ${name} version number ${version}`);
    },
    send(datum, writer, encode) {
      writer.u8(BINARY_VERSION);
      writer.raw(encode(print(datum)));
    },
  };
}

export const LTREE_TYPES = [
  { ...textType('ltree', 3, readPath, printPath), order: 'natural' },
  textType('lquery', 4, (text) => parseLquery(text).map(printItem).join('.')),
  textType('ltxtquery', 5, (text) => printBooleanQuery(parseLtxtquery(text), printPattern)),
] as const;

export const [{ type: LTREE }, { type: LQUERY }, { type: LTXTQUERY }] = LTREE_TYPES;
export const LTREE_ARRAY = must(arrayOf(LTREE));
export const LQUERY_ARRAY = must(arrayOf(LQUERY));
