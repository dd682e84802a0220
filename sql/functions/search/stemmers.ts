/** The Snowball stemmers. Their libraries are large, and loaded when the first word is stemmed. */
import { createRequire } from 'node:module';
import type * as Orama from '@orama/stemmers/greek';
import type * as Snowball from 'snowball-stemmers';
import { notSupported } from '../../errors/sql-error.ts';

/** Stems of so many words are kept for each language. */
const KEPT_MAX = 50_000;
const KEPT_LENGTH_MAX = 40;

type Stemmer = (word: string) => string;

const stemmers = new Map<string, Stemmer>();

/** Those that `snowball-stemmers` is too old to have, and what the other library calls them. */
const LATER = new Map([
  ['greek', 'greek'],
  ['hindi', 'indian'],
  ['indonesian', 'indonesian'],
  ['lithuanian', 'lithuanian'],
  ['nepali', 'nepali'],
  ['serbian', 'serbian'],
]);

function load(language: string): Stemmer {
  const require = createRequire(import.meta.url);
  const later = LATER.get(language);
  if (later !== undefined) return (require(`@orama/stemmers/${later}`) as typeof Orama).stemmer;
  const library = require('snowball-stemmers') as typeof Snowball;
  if (!library.algorithms().includes(language)) {
    const hint = 'The configuration "simple" finds words as they are written.';
    throw notSupported(`stemming of language "${language}" is not supported`, hint);
  }
  const stemmer = library.newStemmer(language);
  // The library is older than this rule of Snowball's.
  return (word) => stemmer.stem(language === 'russian' ? word.replaceAll('ё', 'е') : word);
}

function remembering(stemmer: Stemmer): Stemmer {
  const kept = new Map<string, string>();
  return (word) => {
    const known = kept.get(word);
    if (known !== undefined) return known;
    // NB: a copy, as a part of a long text would keep all of it.
    const own = Buffer.from(word).toString();
    const stem = stemmer(own) || own;
    if (kept.size === KEPT_MAX) kept.clear();
    if (own.length <= KEPT_LENGTH_MAX) kept.set(own, stem);
    return stem;
  };
}

/** Of a word in lower case. */
export function stemOf(language: string, word: string): string {
  let stem = stemmers.get(language);
  if (stem === undefined) stemmers.set(language, (stem = remembering(load(language))));
  return stem(word);
}
