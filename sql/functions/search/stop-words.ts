/** Stop words, which are too common to be worth searching for. */
import { notSupported } from '../../errors/sql-error.ts';
import STOP_WORDS from './data/stop-words.json' with { type: 'json' };

const LISTS: Readonly<Record<string, string>> = STOP_WORDS.data;

const sets = new Map<string, ReadonlySet<string>>();

export function hasStopWords(language: string): boolean {
  return Object.hasOwn(LISTS, language);
}

export function isStopWord(language: string, word: string): boolean {
  let set = sets.get(language);
  if (set === undefined) sets.set(language, (set = new Set(listOf(language))));
  return set.has(word);
}

function listOf(language: string): string[] {
  const list = LISTS[language];
  if (list !== undefined) return list.split(' ');
  const hint = `To stem without stop words, create a dictionary with (TEMPLATE = snowball, LANGUAGE = ${language}).`;
  throw notSupported(`stop words "${language}" are not supported`, hint);
}
