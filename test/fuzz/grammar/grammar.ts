/**
 * What random statements are made of. In a template, `@sort` stands for an expression of that sort, `@col:sort` for a column
 * of table t that has it, and `#name` or `#{name}` for a piece of text that is put in as it is.
 */
import { JOINS } from './joins.ts';
import { JSONS } from './jsons.ts';
import { NUMBERS } from './numbers.ts';
import { QUERIES } from './queries.ts';
import { REPORTS } from './reports.ts';
import { SCENES } from './scenes.ts';
import { TEXTS } from './texts.ts';
import { TIMES } from './times.ts';
import { WINDOWS } from './windows.ts';

export type Grammar = Readonly<Record<string, readonly string[]>>;

export const GRAMMAR: Grammar = {
  ...NUMBERS,
  ...TEXTS,
  ...TIMES,
  ...JSONS,
  ...QUERIES,
  ...JOINS,
  ...WINDOWS,
  ...REPORTS,
  ...SCENES,
};
