/** The Snowball stemmers. Their library is large, and loaded when the first word is stemmed. */
import { createRequire } from 'node:module';
import type * as Snowball from 'snowball-stemmers';
import { notSupported } from '../../errors/sql-error.ts';

/** Stems of so many words are kept for each language. */
const KEPT_MAX = 50_000;
const KEPT_LENGTH_MAX = 40;

const stemmers = new Map<string, (word: string) => string>();

function load(language: string): (word: string) => string {
  const require = createRequire(import.meta.url);
  const library = require('snowball-stemmers') as typeof Snowball;
  if (!library.algorithms().includes(language)) {
    const hint = 'The configuration "simple" finds words as they are written.';
    throw notSupported(`stemming of language "${language}" is not supported`, hint);
  }
  const stemmer = library.newStemmer(language);
  const kept = new Map<string, string>();
  return (word) => {
    const known = kept.get(word);
    if (known !== undefined) return known;
    // NB: a copy, as a part of a long text would keep all of it.
    const own = Buffer.from(word).toString();
    // The library is older than this rule of Snowball's.
    const stem = stemmer.stem(language === 'russian' ? own.replaceAll('ё', 'е') : own) || own;
    if (kept.size === KEPT_MAX) kept.clear();
    if (own.length <= KEPT_LENGTH_MAX) kept.set(own, stem);
    return stem;
  };
}

/** Of a word in lower case. */
export function stemOf(language: string, word: string): string {
  let stem = stemmers.get(language);
  if (stem === undefined) stemmers.set(language, (stem = load(language)));
  return stem(word);
}
